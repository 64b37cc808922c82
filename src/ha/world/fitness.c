#include "ha/world/fitness.h"
#include <string.h>
#include "needs/apart.h"

typedef struct {
    HaConfig *config;
    const GuestNeeds *needs;
    const GPtrArray *nodes;
    GStrvBuilder *unfit, *leaves, *no_uplink; /* NULL while they are empty */
    bool leaves_lost_storage;
    GuestMigrationOptions migration;
} Fitness;

static void
add_name(GStrvBuilder **names, const char *name)
{
    if (*names == NULL) {
        *names = g_strv_builder_new();
    }
    g_strv_builder_add(*names, name);
}

/* @names: (transfer full) (nullable) */
static char **
end_names(GStrvBuilder *names)
{
    g_autoptr(GStrvBuilder) builder = names;

    return builder != NULL ? g_strv_builder_end(builder) : NULL;
}

static bool
has_kind(const GPtrArray *obstacles, GuestObstacleKind kind)
{
    for (guint i = 0; i < obstacles->len; i++) {
        if (((const GuestObstacle *)obstacles->pdata[i])->kind == kind) {
            return true;
        }
    }
    return false;
}

/* A running VM does not miss its hook script or its cloud-init snippets. */
static bool
has_lost_disk(const GPtrArray *obstacles)
{
    for (guint i = 0; i < obstacles->len; i++) {
        const GuestObstacle *obstacle = obstacles->pdata[i];

        if (obstacle->is_disk && obstacle->for_long) {
            return true;
        }
    }
    return false;
}

/* (transfer full) (nullable). Scripts match the beginning of the text for a lost storage. */
static char *
why_no_start(const GPtrArray *obstacles)
{
    g_autofree char *why = guest_obstacles_text(obstacles, true);

    return has_kind(obstacles, GUEST_OBSTACLE_OFFLINE)
               ? g_strconcat(HA_STORAGE_LOST_TEXT ": ", why, NULL)
               : g_steal_pointer(&why);
}

static char *
local_disks_text(const GuestNeeds *needs, const GuestNode *node)
{
    g_autoptr(GArray) disks = guest_needs_local_disks(needs, node);
    GString *text = disks->len > 0 ? g_string_new(NULL) : NULL;

    for (guint i = 0; i < disks->len; i++) {
        const GuestLocalDisk *disk = &g_array_index(disks, GuestLocalDisk, i);
        g_string_append_printf(text, "%s%s (%s)", i > 0 ? ", " : "", disk->key, disk->volume);
    }
    return text != NULL ? g_string_free(text, FALSE) : NULL;
}

/* A3: the LRM waits for these. The node stays fit, so that a recovery does not prefer an older
 * replica to the VM's own disks because a bridge is late. */
static void
judge_home_resources(HaConfig *config, GPtrArray *obstacles, const GuestNode *node)
{
    for (guint i = obstacles->len; i-- > 0;) {
        const GuestObstacle *obstacle = obstacles->pdata[i];

        if (obstacle->hook_resource != NULL) {
            g_free(config->left_to_hook);
            config->left_to_hook = g_strdup(obstacle->text);
        }
        /* On its own node, a VM is emulated if KVM does not work. */
        if (obstacle->hook_resource != NULL || g_strcmp0(obstacle->key, "kvm") == 0) {
            g_ptr_array_remove_index(obstacles, i);
        }
    }
    g_autofree char *why = guest_obstacles_text(obstacles, true);
    ha_obstacles_add(&config->obstacles, node->name, why, NULL, NULL);
}

static void
judge_home(Fitness *fitness, const GuestNode *node)
{
    g_autoptr(GPtrArray) obstacles = guest_needs_check_start(fitness->needs, node, true);

    if (!has_kind(obstacles, GUEST_OBSTACLE_OFFLINE)) {
        judge_home_resources(fitness->config, obstacles, node);
        return;
    }
    g_autofree char *why = why_no_start(obstacles);
    add_name(&fitness->unfit, node->name);
    ha_obstacles_add(&fitness->config->obstacles, node->name, why, NULL, NULL);
    if (fitness->leaves_lost_storage && has_lost_disk(obstacles)) {
        add_name(&fitness->leaves, node->name);
        fitness->migration.running = false;
    }
}

static void
add_copy(HaConfig *config, const GuestNode *node, const GuestReplica *replica)
{
    ha_copies_add(config->copies, node->name, replica->time_s, replica->max_loss_s);
    ha_copies_doubt(config->copies, node->name, replica->doubt);
    ha_copies_place(config->copies, node->name, replica->position);
    ((HaCopy *)g_hash_table_lookup(config->copies, node->name))->damaged = replica->damaged;
}

/* (transfer full) (nullable). Only a start shows whether a hook script creates what a node lacks.
 */
static char *
left_to_hook(const GPtrArray *obstacles)
{
    g_autoptr(GPtrArray) found = g_ptr_array_new();

    for (guint i = 0; i < obstacles->len; i++) {
        GuestObstacle *obstacle = obstacles->pdata[i];

        if (obstacle->hook_resource != NULL) {
            g_ptr_array_add(found, obstacle);
        }
    }
    return guest_obstacles_text(found, false);
}

/* Returns: whether the VM can go there without any obstacle, warning or replica */
static bool
judge_other(Fitness *fitness, const GuestNode *node)
{
    HaConfig *config = fitness->config;
    GuestReplica replica;

    /* Not being in `copies` says it all, for what may be most nodes of most VMs. */
    if (config->copies != NULL && !guest_node_replica(node, ha_sid_vmid(config->sid), &replica)) {
        return false;
    }
    g_autoptr(GPtrArray) start = guest_needs_check_start(fitness->needs, node, false);
    guest_needs_check_apart(start, fitness->needs, node, config->node);
    guest_obstacles_relax(start, fitness->needs, config->node, fitness->nodes);
    g_autofree char *why = why_no_start(start);

    if (config->copies != NULL && !has_kind(start, GUEST_OBSTACLE_REPLICA)) {
        add_copy(config, node, &replica);
    }
    if (why != NULL) {
        add_name(&fitness->unfit, node->name);
        ha_obstacles_add(&config->obstacles, node->name, why, NULL, NULL);
        return false;
    }
    g_autoptr(GPtrArray) migration =
        fitness->migration.source != NULL
            ? guest_needs_check_migration(fitness->needs, node, &fitness->migration)
            : g_ptr_array_new();
    g_autofree char *why_not_moved = guest_obstacles_text(migration, true);
    g_autofree char *warning = guest_obstacles_text(start, false);
    g_autofree char *risk = left_to_hook(start);
    ha_obstacles_add(&config->obstacles, node->name, NULL, why_not_moved, warning);
    ha_obstacles_set_risk(config->obstacles, node->name, risk);
    return start->len == 0 && migration->len == 0 && config->local_disks == NULL;
}

void
ha_fitness_apply(HaConfig *config, const GuestNeeds *needs, const GPtrArray *nodes,
                 bool leaves_lost_storage)
{
    Fitness fitness = {
        .config = config,
        .needs = needs,
        .nodes = nodes,
        .leaves_lost_storage = leaves_lost_storage,
        .migration = { .has_default_network = true,
                       .running =
                           config->run != NULL && g_strcmp0(config->run->node, config->node) == 0,
                       .forced = true,
                       .ejects_media = true },
    };

    g_clear_pointer(&config->unfit, g_strfreev);
    g_clear_pointer(&config->leaves, g_strfreev);
    g_clear_pointer(&config->no_uplink, g_strfreev);
    g_clear_pointer(&config->left_to_hook, g_free);
    if (config->obstacles != NULL) {
        g_hash_table_unref(g_steal_pointer(&config->obstacles));
    }
    if (config->copies != NULL) {
        g_hash_table_unref(g_steal_pointer(&config->copies));
    }
    g_free(config->pending_error);
    config->pending_error = g_strdup(guest_needs_pending_error(needs));
    g_strfreev(config->exclusive);
    config->exclusive = guest_needs_exclusive(needs);
    g_free(config->local_disks);
    config->local_disks = nodes->len > 0 ? local_disks_text(needs, nodes->pdata[0]) : NULL;
    config->copies = config->local_disks != NULL ? ha_copies_new() : NULL;
    for (guint i = 0; i < nodes->len; i++) {
        const GuestNode *node = nodes->pdata[i];

        if (guest_needs_lack_uplink(needs, node)) {
            add_name(&fitness.no_uplink, node->name);
        }
        if (g_strcmp0(node->name, config->node) == 0) {
            fitness.migration.source = node;
            judge_home(&fitness, node);
        }
    }
    /* Most nodes are alike, and the snapshot is built on every change. */
    g_autofree bool *is_clear = g_new0(bool, nodes->len);
    for (guint i = 0; i < nodes->len; i++) {
        const GuestNode *node = nodes->pdata[i];

        if (node != fitness.migration.source && !is_clear[node->peer]) {
            is_clear[node->peer] = judge_other(&fitness, node);
        }
    }
    config->unfit = end_names(fitness.unfit);
    config->leaves = end_names(fitness.leaves);
    config->no_uplink = end_names(fitness.no_uplink);
}

/* ------------------------------------------------------------------ disk faults */

/* An obstacle that is known already goes first. @start, @migration: (nullable) */
static void
add_obstacle(HaConfig *config, const char *node, const char *start, const char *migration)
{
    const HaObstacle *known = ha_obstacles_at(config->obstacles, node);
    g_autofree char *risk = g_strdup(known->risk);

    if (known->start == NULL) {
        ha_obstacles_add(&config->obstacles, node, start,
                         migration != NULL ? migration : known->migration, known->warning);
        ha_obstacles_set_risk(config->obstacles, node, risk);
    }
}

static bool
is_local_disk(const GuestNeeds *needs, const GuestNode *node, const char *drive)
{
    g_autoptr(GArray) disks = guest_needs_local_disks(needs, node);

    for (guint i = 0; i < disks->len; i++) {
        if (g_strcmp0(g_array_index(disks, GuestLocalDisk, i).key, drive) == 0) {
            return true;
        }
    }
    return false;
}

static void
apply_home_fault(HaConfig *config, const GuestNeeds *needs, const GPtrArray *nodes,
                 const DiskFault *fault)
{
    bool runs = config->run != NULL && g_strcmp0(config->run->node, config->node) == 0;
    bool stays = (fault->blocks & (runs ? DISK_USE_MIGRATION : DISK_USE_OFFLINE_MIGRATION)) != 0;
    g_autofree char *why =
        g_str_equal(fault->kind, DISK_FAULT_CORRUPT)
            ? g_strdup_printf("QEMU has marked its disk %s as corrupt", fault->drive)
            : g_strdup(fault->text);

    /* Of a stopped VM, each node has its own verdict: a SAN may show each host other disks. */
    if (runs && (fault->blocks & DISK_USE_RECOVERY) != 0 && config->corruption == NULL) {
        config->corruption = g_strdup(why);
        config->corruption_is_local =
            needs != NULL && is_local_disk(needs, nodes->pdata[0], fault->drive);
    }
    for (guint i = 0; stays && i < nodes->len; i++) {
        const char *name = ((const GuestNode *)nodes->pdata[i])->name;

        if (!g_str_equal(name, config->node)) {
            add_obstacle(config, name, NULL, why);
        }
    }
}

void
ha_fitness_apply_faults(HaConfig *config, const GuestNeeds *needs, const GPtrArray *nodes,
                        const GPtrArray *faults)
{
    g_clear_pointer(&config->corruption, g_free);
    config->corruption_is_local = false;
    for (guint i = 0; i < nodes->len; i++) {
        const char *node = ((const GuestNode *)nodes->pdata[i])->name;
        const GPtrArray *of_node = faults->pdata[i];

        for (guint k = 0; k < of_node->len; k++) {
            const DiskFault *fault = of_node->pdata[k];
            bool is_home = g_str_equal(node, config->node);

            if (fault->vmid != ha_sid_vmid(config->sid)) {
                continue;
            }
            /* A3: the node stays fit, so its LRM waits and spends no attempt. */
            if ((fault->blocks & DISK_USE_START) != 0) {
                add_obstacle(config, node, fault->text, is_home ? NULL : fault->text);
            }
            if (is_home) {
                apply_home_fault(config, needs, nodes, fault);
            }
        }
    }
}

/* ------------------------------------------------------------------ replicated VMs */

/* (nullable): a storage of the VM's local disks that is lost on @node */
static const GuestNodeStorage *
lost_storage(const GuestNeeds *needs, const GuestNode *node)
{
    g_autoptr(GArray) disks = guest_needs_local_disks(needs, node);

    for (guint i = 0; i < disks->len; i++) {
        const char *volume = g_array_index(disks, GuestLocalDisk, i).volume;
        g_autofree char *id = g_strndup(volume, strcspn(volume, ":"));
        const GuestNodeStorage *storage = g_hash_table_lookup(node->storages, id);

        if (storage != NULL && storage->lost != NULL) {
            return storage;
        }
    }
    return NULL;
}

static void
apply_sync(HaConfig *config, const HaReplication *replication, const GuestNode *node, bool reports)
{
    const SyncRecord *record = replication->record;
    GuestReplica replica = { 0 };
    bool published = guest_node_replica(node, ha_sid_vmid(config->sid), &replica);
    SyncFacts facts = { .owner = config->node,
                        .start_id = config->run != NULL ? config->run->start_id : NULL,
                        .node = node->name,
                        .session = published ? replica.session : record->session };

    if (!sync_record_holds(record, &facts)) {
        const char *why =
            record->reason != NULL ? record->reason : "its node has not confirmed that yet";

        ha_copies_sync(config->copies, node->name, 0, replication->is_scheduled ? NULL : why);
    } else if (published) {
        ha_copies_sync(config->copies, node->name, replication->record_version, NULL);
    } else if (!reports) {
        config->disks.unconfirmed_sync = g_strdup(node->name);
    }
}

/* G8. A storage that has only just been lost may be late at boot.
 * Returns: (nullable): the fault that @node has published */
static const char *
judge_own_disks(HaConfig *config, const GuestNeeds *needs, const GuestNode *node, uint64_t version)
{
    const GuestNodeStorage *lost = lost_storage(needs, node);
    const char *fault = guest_node_own_fault(node, ha_sid_vmid(config->sid), version);
    GuestReplica replica;

    if (lost != NULL) {
        if (lost->lost_for_long && g_hash_table_size(config->copies) > 0) {
            config->disks.fault = g_strdup(lost->lost);
        }
        return lost->lost_for_long ? fault : NULL;
    }
    if (fault != NULL && guest_node_replica(node, ha_sid_vmid(config->sid), &replica)) {
        g_autoptr(GPtrArray) start = guest_needs_check_start(needs, node, false);

        if (!has_kind(start, GUEST_OBSTACLE_REPLICA)) {
            add_copy(config, node, &replica);
        }
    }
    return fault;
}

void
ha_fitness_apply_replication(HaConfig *config, const GuestNeeds *needs,
                             const HaReplication *replication, const GPtrArray *nodes)
{
    GStrvBuilder *publishers = NULL, *unreported = NULL;
    const char *fault = NULL;

    for (guint i = 0; i < nodes->len; i++) {
        const GuestNode *node = nodes->pdata[i];
        bool is_home = g_strcmp0(node->name, config->node) == 0;
        bool is_synced =
            replication->record != NULL && g_strcmp0(node->name, replication->record->target) == 0;
        bool has_job = replication->job_nodes != NULL
                       && g_ptr_array_find_with_equal_func((GPtrArray *)replication->job_nodes,
                                                           node->name, g_str_equal, NULL);
        const GuestNodeStorage *lost = has_job ? lost_storage(needs, node) : NULL;
        GuestReplica replica;

        if (!node->offline && guest_node_replica(node, ha_sid_vmid(config->sid), &replica)) {
            add_name(&publishers, node->name);
        }
        if (lost != NULL ? !lost->lost_for_long : has_job && !is_home && node->replicas == NULL) {
            add_name(&unreported, node->name);
        }
        if (is_home) {
            fault = judge_own_disks(config, needs, node, replication->history_version);
            config->disks.replaced =
                fault != NULL && guest_node_own_is_replaced(node, ha_sid_vmid(config->sid));
        } else if (is_synced) {
            apply_sync(config, replication, node, node->replicas != NULL && lost == NULL);
        }
    }
    config->disks.publishers = end_names(publishers);
    config->disks.unreported = end_names(unreported);
    ha_disks_apply(config, replication->history, replication->history_version, fault);
}
