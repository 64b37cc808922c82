#include <string.h>
#include "guest/core/restore_lock.h"
#include "needs/needs_priv.h"

/* Whether a VM can start on a node. */

/* ------------------------------------------------------------------ obstacles */

static void
obstacle_free(gpointer data)
{
    GuestObstacle *obstacle = data;

    g_free(obstacle->key);
    g_free(obstacle->text);
    g_free(obstacle);
}

GPtrArray *
obstacles_new(void)
{
    return g_ptr_array_new_with_free_func(obstacle_free);
}

GuestObstacle *
obstacles_add(GPtrArray *obstacles, GuestObstacleKind kind, const char *key, const char *format,
              ...)
{
    GuestObstacle *obstacle = g_new0(GuestObstacle, 1);
    va_list args;

    va_start(args, format);
    obstacle->text = g_strdup_vprintf(format, args);
    va_end(args);
    obstacle->kind = kind;
    obstacle->key = g_strdup(key);
    g_ptr_array_add(obstacles, obstacle);
    return obstacle;
}

bool
guest_obstacle_blocks(const GuestObstacle *obstacle)
{
    return obstacle->kind < GUEST_OBSTACLE_MEDIUM;
}

char *
guest_obstacles_text(const GPtrArray *obstacles, bool blocking)
{
    GString *text = NULL;

    for (guint i = 0; i < obstacles->len; i++) {
        const GuestObstacle *obstacle = obstacles->pdata[i];

        if (guest_obstacle_blocks(obstacle) == blocking) {
            text = text != NULL ? g_string_append(text, "; ") : g_string_new(NULL);
            g_string_append(text, obstacle->text);
        }
    }
    return text != NULL ? g_string_free(text, FALSE) : NULL;
}

void
obstacles_check_restore(GPtrArray *obstacles, const GuestNeeds *needs)
{
    if (needs->current->runs_from_backup) {
        obstacles_add(obstacles, GUEST_OBSTACLE_OTHER, NULL,
                      "its live restore is not complete, so its latest writes are only on its own "
                      "node");
    }
}

GuestObstacle *
obstacles_check_storage(GPtrArray *obstacles, const GuestNode *node, const char *key,
                        const char *id, bool writes)
{
    const GuestNodeStorage *storage = g_hash_table_lookup(node->storages, id);

    if (storage == NULL || storage->disabled) {
        return obstacles_add(obstacles, GUEST_OBSTACLE_OTHER, key, "%s: storage '%s' %s", key, id,
                             storage == NULL ? "does not exist" : "is disabled");
    }
    if (!storage->on_node) {
        return obstacles_add(obstacles, GUEST_OBSTACLE_OFFLINE, key,
                             "%s: storage '%s' is not available on node '%s'", key, id, node->name);
    }
    if (storage->lost == NULL || (storage->is_readable && !writes)) {
        return NULL;
    }
    GuestObstacle *obstacle =
        obstacles_add(obstacles, GUEST_OBSTACLE_OFFLINE, key, "%s: %s", key, storage->lost);
    obstacle->is_lost = true;
    obstacle->for_long = storage->lost_for_long;
    return obstacle;
}

/* ------------------------------------------------------------------ the host */

static void
leave_to_hook(GuestObstacle *obstacle)
{
    g_autofree char *cause = obstacle->text;

    obstacle->kind = GUEST_OBSTACLE_NOTICE;
    obstacle->text =
        g_strdup_printf("%s, so the start fails unless the pre-start hook creates it", cause);
}

static GuestObstacle *
check_resource(GPtrArray *obstacles, const Need *need, const GuestNode *node)
{
    const char *why = guest_node_lacks(node, need->resource);

    if (why == NULL) {
        return NULL;
    }
    GuestObstacle *obstacle =
        obstacles_add(obstacles, GUEST_OBSTACLE_OTHER, need->key, "%s: %s", need->key, why);
    obstacle->hook_resource = need->hook_may_create ? need->resource : NULL;
    /* Many hooks write these for each start, so a missing one is only a risk. */
    if (need->hook_may_create && g_str_equal(need->key, "args")) {
        leave_to_hook(obstacle);
    }
    return obstacle;
}

static void
check_machine(GPtrArray *obstacles, const NeedList *list, const GuestNode *node)
{
    const GuestFacts *facts = &node->facts;
    const char *no_qemu = guest_node_lacks(node, GUEST_QEMU_RESOURCE);

    if (no_qemu != NULL) {
        obstacles_add(obstacles, GUEST_OBSTACLE_OTHER, NULL, "node '%s' cannot run VMs: %s",
                      node->name, no_qemu);
    }
    if (facts->cpus > 0 && list->cpus > facts->cpus) {
        obstacles_add(obstacles, GUEST_OBSTACLE_OTHER, "cores",
                      "%" G_GINT64_FORMAT " CPUs are more than the %d of node '%s': lower sockets "
                      "or cores",
                      list->cpus, facts->cpus, node->name);
    }
    if (facts->qemu_major > 0
        && (list->machine_major > facts->qemu_major
            || (list->machine_major == facts->qemu_major
                && list->machine_minor > facts->qemu_minor))) {
        obstacles_add(obstacles, GUEST_OBSTACLE_OTHER, "machine",
                      "machine version %d.%d is newer than QEMU %d.%d of node '%s': upgrade QEMU "
                      "there",
                      list->machine_major, list->machine_minor, facts->qemu_major,
                      facts->qemu_minor, node->name);
    }
    if (list->wants_kvm && facts->lacks_kvm && node->kvm_elsewhere) {
        obstacles_add(obstacles, GUEST_OBSTACLE_OTHER, "kvm",
                      "KVM does not work on node '%s', unlike on other nodes: enable it there, or "
                      "set kvm: 0 to accept emulation",
                      node->name);
    }
}

/* A live migration writes a cloud-init drive again only if that is on local storage. */
static bool
has_local_cloudinit(const NeedList *list, const GuestNode *node)
{
    for (guint i = 0; i < list->all->len; i++) {
        const Need *need = list->all->pdata[i];
        const GuestNodeStorage *storage = need->kind == NEED_CLOUDINIT && need->storage != NULL
                                              ? g_hash_table_lookup(node->storages, need->storage)
                                              : NULL;

        if (storage != NULL && !storage->shared) {
            return true;
        }
    }
    return false;
}

static void
check_host(GPtrArray *obstacles, const NeedList *list, const GuestNode *node, bool snippets)
{
    for (guint i = 0; i < list->all->len; i++) {
        const Need *need = list->all->pdata[i];

        if ((need->kind == NEED_HOST || (need->kind == NEED_SNIPPET && snippets))
            && (need->storage == NULL
                || obstacles_check_storage(obstacles, node, need->key, need->storage,
                                           need->is_written)
                       == NULL)) {
            check_resource(obstacles, need, node);
        }
    }
    check_machine(obstacles, list, node);
}

/* Only for a VM that comes from another node. On its own node a start waits for quorate-netd, which
 * may not have published anything yet right after a boot. */
static void
check_firewall(GPtrArray *obstacles, const NeedList *list, const GuestNode *node)
{
    const char *why = guest_node_lacks(node, GUEST_FIREWALL_RESOURCE);

    for (guint i = 0; why != NULL && i < list->all->len; i++) {
        const Need *need = list->all->pdata[i];

        if (need->kind == NEED_FIREWALL) {
            obstacles_add(obstacles, GUEST_OBSTACLE_OTHER, need->key, "%s: %s", need->key, why);
        }
    }
}

static const NodeCondition *
lost_uplink(const Need *need, const GuestNode *node)
{
    return need->bridge != NULL ? node_conditions_find(node->conditions, NODE_UPLINK, need->bridge)
                                : NULL;
}

bool
guest_needs_lack_uplink(const GuestNeeds *needs, const GuestNode *node)
{
    for (guint i = 0; node->conditions->len > 0 && i < needs->current->all->len; i++) {
        if (lost_uplink(needs->current->all->pdata[i], node) != NULL) {
            return true;
        }
    }
    return false;
}

/* The conditions that keep a VM from coming to a node. They do not stop one that is there. */
static void
check_conditions(GPtrArray *obstacles, const NeedList *list, const GuestNode *node)
{
    const NodeCondition *disk = node_conditions_find(node->conditions, NODE_CANNOT_WRITE, NULL);

    if (disk != NULL) {
        obstacles_add(obstacles, GUEST_OBSTACLE_OTHER, NULL, "node '%s' takes no VMs: %s",
                      node->name, disk->text);
    }
    for (guint i = 0; node->conditions->len > 0 && i < list->all->len; i++) {
        const Need *need = list->all->pdata[i];
        const NodeCondition *uplink = lost_uplink(need, node);

        if (uplink != NULL) {
            obstacles_add(obstacles, GUEST_OBSTACLE_NOTICE, need->key, "%s: on node '%s', %s",
                          need->key, node->name, uplink->text);
        }
    }
}

GPtrArray *
guest_needs_check_host(const GuestNeeds *needs, const GuestNode *node, bool live)
{
    const NeedList *list = live ? needs->current : needs->next;
    GPtrArray *obstacles = obstacles_new();

    check_host(obstacles, list, node, !live || has_local_cloudinit(list, node));
    check_firewall(obstacles, list, node);
    check_conditions(obstacles, list, node);
    for (guint i = 0; i < list->all->len; i++) {
        const Need *need = list->all->pdata[i];
        const GuestNodeStorage *storage =
            need->storage != NULL ? g_hash_table_lookup(node->storages, need->storage) : NULL;

        /* A migration does not copy these. */
        if ((need->kind == NEED_DISK || (need->kind == NEED_MEDIUM && live))
            && (storage != NULL ? storage->shared : need->shared)) {
            GuestObstacle *obstacle = check_resource(obstacles, need, node);

            /* The target runs the hook before it opens the disks, and a failure costs nothing. */
            if (live && obstacle != NULL && obstacle->hook_resource != NULL) {
                leave_to_hook(obstacle);
            }
        }
    }
    return obstacles;
}

/* ------------------------------------------------------------------ volumes */

typedef struct {
    const GuestNeeds *needs;
    const GuestNode *node;
    bool is_home;
    GPtrArray *obstacles;
    bool uses_replica;
} Check;

/* The kernel names disks in the order in which it finds them: another node's /dev/sdb is another
 * disk, and the VM would write to it. */
static bool
is_kernel_name(const char *path)
{
    static const char *const prefixes[] = { "/dev/sd",   "/dev/vd", "/dev/hd",  "/dev/xvd",
                                            "/dev/nvme", "/dev/md", "/dev/dm-", "/dev/loop" };

    for (size_t i = 0; i < G_N_ELEMENTS(prefixes); i++) {
        if (g_str_has_prefix(path, prefixes[i]) && strchr(path + strlen("/dev/"), '/') == NULL) {
            return true;
        }
    }
    return false;
}

static GuestObstacle *
check_replica(Check *check, const Need *need)
{
    GuestReplica replica;

    if (!need->owned) {
        return obstacles_add(check->obstacles, GUEST_OBSTACLE_REPLICA, need->key,
                             "%s: local volume '%s' is never replicated, because VM %u does not "
                             "own it",
                             need->key, need->volume, check->needs->vmid);
    }
    if (guest_node_replica(check->node, check->needs->vmid, &replica)
        && guest_replica_has(&replica, need->tag)) {
        check->uses_replica = true;
        return replica.is_locked_by_vm
                   ? obstacles_add(check->obstacles, GUEST_OBSTACLE_OTHER, need->key,
                                   "%s: %s has locked the replica on node '%s'", need->key,
                                   replica.locked_by, check->node->name)
                   : NULL;
    }
    return obstacles_add(check->obstacles, GUEST_OBSTACLE_REPLICA, need->key,
                         "%s: '%s' has no replica on node '%s'%s", need->key, need->volume,
                         check->node->name, need->replicate ? "" : " (replicate=0)");
}

/* After an edit of storage.cfg, a replica would pass for the disk whose name it has. */
static GuestObstacle *
check_shared_disk(const Check *check, const Need *need)
{
    GuestReplica replica;

    if (!check->is_home && guest_node_replica(check->node, check->needs->vmid, &replica)
        && replica.tags != NULL && guest_replica_has(&replica, need->tag)) {
        return obstacles_add(check->obstacles, GUEST_OBSTACLE_OTHER, need->key,
                             "%s: storage '%s' is marked as shared, but node '%s' has only a "
                             "replica of '%s': run 'pvesm set %s --shared 0'",
                             need->key, need->storage, check->node->name, need->volume,
                             need->storage);
    }
    return check_resource(check->obstacles, need, check->node);
}

static GuestObstacle *
check_disk(Check *check, const Need *need)
{
    if (need->storage == NULL && !check->is_home && !need->shared && is_kernel_name(need->volume)) {
        return obstacles_add(check->obstacles, GUEST_OBSTACLE_OTHER, need->key,
                             "%s: '%s' may be a different disk on another node: use its path in "
                             "/dev/disk/by-id, or set shared=1",
                             need->key, need->volume);
    }
    if (need->storage == NULL) {
        return check_resource(check->obstacles, need, check->node);
    }
    const GuestNodeStorage *storage = g_hash_table_lookup(check->node->storages, need->storage);
    GuestObstacle *obstacle = obstacles_check_storage(check->obstacles, check->node, need->key,
                                                      need->storage, need->is_written);
    if (obstacle != NULL) {
        return obstacle;
    }
    if (storage->shared) {
        return check_shared_disk(check, need);
    }
    return check->is_home ? NULL : check_replica(check, need);
}

/* The image is created wherever the VM starts. */
static void
check_cloudinit(const Check *check, const Need *need)
{
    if (need->storage == NULL
        || obstacles_check_storage(check->obstacles, check->node, need->key, need->storage,
                                   need->is_written)
               != NULL) {
        return;
    }
    const GuestNodeStorage *storage = g_hash_table_lookup(check->node->storages, need->storage);
    if (!check->is_home && !storage->shared && !storage->takes_images) {
        obstacles_add(check->obstacles, GUEST_OBSTACLE_OTHER, need->key,
                      "%s: storage '%s' does not support content type 'images'", need->key,
                      need->storage);
    }
}

static void
check_medium(const Check *check, const Need *need)
{
    GuestObstacle *obstacle =
        need->storage != NULL ? obstacles_check_storage(check->obstacles, check->node, need->key,
                                                        need->storage, need->is_written)
                              : NULL;

    obstacle = obstacle != NULL ? obstacle : check_resource(check->obstacles, need, check->node);
    if (obstacle != NULL) {
        g_autofree char *cause = obstacle->text;

        obstacle->kind = GUEST_OBSTACLE_MEDIUM;
        obstacle->text =
            g_strdup_printf("%s; the CD-ROM image '%s' is ejected", cause, need->volume);
    }
}

static void
check_volumes(Check *check)
{
    const GPtrArray *all = check->needs->next->all;
    const char *backup_storage = guest_needs_backup_storage(check->needs);

    if (backup_storage != NULL && check->is_home) {
        obstacles_check_storage(check->obstacles, check->node, GUEST_RESTORE_STORAGE,
                                backup_storage, false);
    }
    for (guint i = 0; i < all->len; i++) {
        const Need *need = all->pdata[i];

        if (need->kind == NEED_DISK) {
            GuestObstacle *obstacle = check_disk(check, need);

            if (obstacle != NULL) {
                obstacle->is_disk = true;
            }
        } else if (need->kind == NEED_CLOUDINIT) {
            check_cloudinit(check, need);
        } else if (need->kind == NEED_MEDIUM) {
            check_medium(check, need);
        }
    }
}

/* A replica from before the hibernation boots without the memory, which does not match it. */
static void
check_saved_memory(const Check *check, const Need *need)
{
    const GuestNodeStorage *storage = g_hash_table_lookup(check->node->storages, need->storage);
    g_autofree char *tag = guest_replica_tag(need->volume);
    GuestReplica replica = { 0 };
    bool has_replica = guest_node_replica(check->node, check->needs->vmid, &replica);
    bool is_there =
        storage == NULL || storage->shared || (has_replica && guest_replica_has(&replica, tag));

    if (check->uses_replica
        && (!is_there || (replica.position.branch != 0 && replica.position.extent < DATA_WRITER))) {
        obstacles_add(check->obstacles, GUEST_OBSTACLE_NOTICE, need->key,
                      "the replica on node '%s' is older than the hibernation, so the VM boots "
                      "without its saved memory",
                      check->node->name);
        return;
    }
    /* Blocking would leave the VM on a dead node, where `qm set` fails. */
    g_autoptr(GPtrArray) causes = obstacles_new();
    if (!is_there
        || obstacles_check_storage(causes, check->node, need->key, need->storage, false) != NULL) {
        obstacles_add(check->obstacles, GUEST_OBSTACLE_NOTICE, need->key,
                      "the start fails, because the saved memory '%s' is not available on node "
                      "'%s'; to boot without it: qm set %u --delete vmstate",
                      need->volume, check->node->name, check->needs->vmid);
    }
}

static void
check_hibernation(const Check *check)
{
    const NeedList *list = check->needs->next;

    for (guint i = 0; list->is_hibernated && i < list->all->len; i++) {
        const Need *need = list->all->pdata[i];

        if (need->storage != NULL && strcmp(need->key, "vmstate") == 0) {
            check_saved_memory(check, need);
        }
    }
}

static void
check_verification(const Check *check)
{
    GuestReplica replica;

    if (guest_node_replica(check->node, check->needs->vmid, &replica) && replica.damaged) {
        obstacles_add(check->obstacles, GUEST_OBSTACLE_NOTICE, NULL,
                      "the replica on node '%s' has failed its verification, and may be damaged",
                      check->node->name);
    }
}

GPtrArray *
guest_needs_check_start(const GuestNeeds *needs, const GuestNode *node, bool is_home)
{
    Check check = { needs, node, is_home, obstacles_new(), false };
    GuestReplica replica;

    if (needs->next->invalid != NULL) {
        obstacles_add(check.obstacles, GUEST_OBSTACLE_OTHER, NULL, "%s", needs->next->invalid);
    } else if (needs->pending_error != NULL) {
        /* Blocking would prevent migrations, and leave it on a dead node where `qm set` fails. */
        obstacles_add(check.obstacles, GUEST_OBSTACLE_NOTICE, NULL,
                      "the start fails unless its pending changes are corrected: %s",
                      needs->pending_error);
    }
    if (!is_home) {
        obstacles_check_restore(check.obstacles, needs);
    }
    check_volumes(&check);
    if (check.uses_replica) {
        check_verification(&check);
    }
    check_host(check.obstacles, needs->next, node, true);
    if (!is_home) {
        check_hibernation(&check);
        check_firewall(check.obstacles, needs->next, node);
        check_conditions(check.obstacles, needs->next, node);
    }
    if (check.uses_replica && guest_node_replica(node, needs->vmid, &replica)
        && replica.outdated != NULL) {
        obstacles_add(check.obstacles, GUEST_OBSTACLE_NOTICE, NULL,
                      "the replica on node '%s' is older than %s, which is undone", node->name,
                      replica.outdated);
    }
    return check.obstacles;
}

/* ------------------------------------------------------------------ last resorts */

static bool
is_alternative(const GuestNode *node, const char *home)
{
    return !node->offline && g_strcmp0(node->name, home) != 0;
}

static bool
can_start_on(const GuestNeeds *needs, const GuestNode *node)
{
    g_autoptr(GPtrArray) obstacles = guest_needs_check_start(needs, node, false);
    g_autofree char *why = guest_obstacles_text(obstacles, true);

    return why == NULL;
}

/* A VM that is emulated already loses nothing, and can migrate live only to a node without KVM. */
static bool
accepts_emulation(const GuestNeeds *needs, const char *home, const GPtrArray *nodes)
{
    bool has_better = false;

    for (guint i = 0; nodes != NULL && i < nodes->len; i++) {
        const GuestNode *node = nodes->pdata[i];

        if (node->facts.lacks_kvm && g_strcmp0(node->name, home) == 0) {
            return true;
        }
        has_better =
            has_better
            || (!node->facts.lacks_kvm && is_alternative(node, home) && can_start_on(needs, node));
    }
    return !has_better;
}

void
guest_obstacles_relax(GPtrArray *obstacles, const GuestNeeds *needs, const char *home,
                      const GPtrArray *nodes)
{
    for (guint i = 0; i < obstacles->len; i++) {
        GuestObstacle *obstacle = obstacles->pdata[i];

        if (obstacle->hook_resource != NULL && guest_obstacle_blocks(obstacle)) {
            leave_to_hook(obstacle);
        } else if (g_strcmp0(obstacle->key, "kvm") == 0 && accepts_emulation(needs, home, nodes)) {
            g_free(obstacle->text);
            obstacle->kind = GUEST_OBSTACLE_NOTICE;
            obstacle->text = g_strdup("KVM does not work there, so the VM runs with emulation");
        }
    }
}
