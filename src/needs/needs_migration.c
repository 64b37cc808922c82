#include <string.h>
#include "needs/apart.h"
#include "needs/needs_priv.h"
#include "guest/core/cpu_features.h"
#include "guest/core/volumes.h"
#include "storage/core/ability.h"
#include "storage/core/type.h"

/* Whether a VM can migrate to a node. Clients match the messages that begin with "can't migrate".
 */

typedef struct {
    const GuestNeeds *needs;
    const GuestNode *target;
    const GuestMigrationOptions *options;
    GPtrArray *obstacles;
} Check;

#define REFUSE(check, need, ...)                                                                   \
    obstacles_add((check)->obstacles, GUEST_OBSTACLE_OTHER, (need)->key, __VA_ARGS__)

/* A stopped VM can use a mapping on the target; a running one cannot take any device along. */
static void
check_devices(const Check *check)
{
    bool running = check->options->running;
    const GPtrArray *keys = running ? check->needs->devices : check->needs->unmapped;
    g_autoptr(GString) list = NULL;

    if (keys->len == 0 || (check->options->forced && !running)) {
        return;
    }
    list = g_string_new(NULL);
    for (guint i = 0; i < keys->len; i++) {
        g_string_append_printf(list, "%s%s", i > 0 ? ", " : "", (const char *)keys->pdata[i]);
    }
    obstacles_add(check->obstacles, GUEST_OBSTACLE_OTHER, NULL,
                  "can't migrate VM which uses local devices: %s", list->str);
}

static const char *
format_of(const char *volume)
{
    return g_str_has_suffix(volume, ".qcow2")  ? "qcow2"
           : g_str_has_suffix(volume, ".vmdk") ? "vmdk"
                                               : "raw";
}

/* Why the snapshots of @volume cannot get from storage @here to @there; NULL: they can. */
static const char *
why_snapshots_stay(const Check *check, const char *volume, const QSection *here,
                   const QSection *there)
{
    if (storage_section_streams(here, format_of(volume), there)) {
        return NULL;
    }
    if (check->options->running) {
        return GUEST_SNAPSHOTS_ONLINE;
    }
    GuestReplica replica;
    if (guest_node_replica(check->target, check->needs->vmid, &replica)) {
        return "the replica there lacks its snapshots: remove the replication job first";
    }
    bool takes_file = strcmp(q_section_id(here), q_section_id(there)) == 0
                      || storage_type_has_image_files(storage_type_of(there));
    return takes_file && storage_section_snapshots_by_qemu(here, format_of(volume))
               ? NULL
               : "its snapshots would stay here";
}

static void
check_snapshots(const Check *check, const Need *need, const QSection *here, const QSection *there)
{
    const char *why =
        need->kind == NEED_DISK && g_hash_table_contains(check->needs->in_snapshots, need->volume)
            ? why_snapshots_stay(check, need->volume, here, there)
            : NULL;

    if (why != NULL && need->snapshot != NULL) {
        REFUSE(check, need, "can't migrate local disk '%s' of snapshot '%s': %s; or delete it",
               need->volume, need->snapshot, why);
    } else if (why != NULL) {
        REFUSE(check, need, "can't migrate local disk '%s': %s; or delete its snapshots",
               need->volume, why);
    }
}

static void
check_copied(const Check *check, const Need *need, const GuestNodeStorage *here)
{
    g_autofree char *id = guest_storage_there(check->options->targetstorage, need->storage);
    const GuestNodeStorage *there = g_hash_table_lookup(check->target->storages, id);
    bool is_other = strcmp(id, need->storage) != 0;

    if (!need->owned) {
        REFUSE(check, need,
               "can't migrate local disk '%s': not owned by VM %u; give it a copy of its own (qm "
               "disk move), or detach it",
               need->volume, check->needs->vmid);
    }
    if (obstacles_check_storage(check->obstacles, check->target, need->key, id, true) != NULL) {
        return;
    }
    if (is_other && storage_type_of(there->section)->layout == STORAGE_LAYOUT_LUNS) {
        REFUSE(check, need, "%s: storage '%s': volumes of type '%s' are made on its server",
               need->key, id, q_section_type(there->section));
    } else if (!there->takes_images) {
        REFUSE(check, need, "%s: storage '%s' does not support content type 'images'", need->key,
               id);
    } else {
        check_snapshots(check, need, here->section, there->section);
    }
}

/* @in_use: false: a lost storage can be waited for */
static void
check_stays(const Check *check, const Need *need, bool in_use)
{
    const GuestNodeStorage *there = g_hash_table_lookup(check->target->storages, need->storage);

    if (in_use || there == NULL || there->lost == NULL) {
        obstacles_check_storage(check->obstacles, check->target, need->key, need->storage,
                                need->is_written);
    }
}

/* After a rollback on the target the VM would miss the media of a snapshot. */
static void
check_medium(const Check *check, const Need *need, const GuestNodeStorage *here, bool in_use)
{
    if (!in_use && need->snapshot == NULL) {
        return;
    }
    g_autofree char *of_snapshot =
        need->snapshot != NULL ? g_strdup_printf(" of snapshot '%s'", need->snapshot) : NULL;
    const char *where = of_snapshot != NULL ? of_snapshot : "";

    if (need->kind == NEED_HOST_CDROM) {
        REFUSE(check, need, "can't migrate local cdrom drive '%s'%s", need->key, where);
    } else if (here != NULL && !here->shared) {
        REFUSE(check, need, "can't migrate local disk '%s'%s: local cdrom image", need->volume,
               where);
    } else if (in_use && need->storage != NULL) {
        check_stays(check, need, true);
    } else if (in_use && !need->shared) {
        REFUSE(check, need, "can't migrate local disk '%s': local file/device", need->volume);
    }
}

/* @is_current: of the configuration's main section */
static void
check_volume(const Check *check, const Need *need, bool is_current)
{
    const GuestMigrationOptions *options = check->options;
    const GuestNodeStorage *here =
        need->storage != NULL ? g_hash_table_lookup(options->source->storages, need->storage)
                              : NULL;
    bool in_use = is_current && !g_str_has_prefix(need->key, "unused");

    if (need->kind == NEED_MEDIUM || need->kind == NEED_HOST_CDROM) {
        if (options->running || !options->ejects_media) {
            check_medium(check, need, here, in_use);
        }
    } else if (need->storage == NULL) {
        if (in_use && !need->shared) {
            REFUSE(check, need, "can't migrate local disk '%s': local file/device", need->volume);
        }
    } else if (need->kind == NEED_CLOUDINIT) {
        if (in_use) {
            check_stays(check, need, true);
        }
    } else if (here == NULL || here->shared) {
        check_stays(check, need, in_use);
    } else if (obstacles_check_storage(check->obstacles, options->source, need->key, need->storage,
                                       true)
               == NULL) {
        check_copied(check, need, here);
    }
}

static void
check_host(const Check *check)
{
    bool running = check->options->running;
    GPtrArray *found = guest_needs_check_host(check->needs, check->target, running);

    for (guint i = 0; !running && i < found->len; i++) {
        GuestObstacle *obstacle = found->pdata[i];
        g_autofree char *cause = obstacle->text;

        obstacle->kind = GUEST_OBSTACLE_NOTICE;
        obstacle->text = g_strdup_printf("VM %u cannot start on node '%s': %s", check->needs->vmid,
                                         check->target->name, cause);
    }
    for (guint i = 0; running && check->options->source->facts.lacks_kvm && i < found->len; i++) {
        GuestObstacle *obstacle = found->pdata[i];

        if (g_strcmp0(obstacle->key, "kvm") == 0) {
            obstacle->kind = GUEST_OBSTACLE_NOTICE; /* the VM is emulated already */
        }
    }
    g_ptr_array_extend_and_steal(check->obstacles, found);
    guest_needs_check_apart(check->obstacles, check->needs, check->target,
                            check->options->source->name);
}

/* A VM with the model `host` starts on any node, but runs with the features of its present one. */
static void
check_host_cpu(const Check *check)
{
    const GuestFacts *here = &check->options->source->facts;
    const GuestFacts *there = &check->target->facts;

    /* The strings are interned. */
    if (!check->options->running || here->host_cpu_vms == NULL || there->cpu_vendor == NULL
        || (here->cpu_vendor == there->cpu_vendor && here->cpu_features == there->cpu_features)) {
        return;
    }
    g_autoptr(GList) groups = json_object_get_members(here->host_cpu_vms);
    g_autofree char *vmid = g_strdup_printf("%u", check->needs->vmid);
    for (GList *disabled = groups; disabled != NULL; disabled = disabled->next) {
        if (!q_is_word_of(q_json_string(here->host_cpu_vms, disabled->data, ""), vmid)) {
            continue;
        }
        g_autofree char *why =
            here->has_kvm && here->cpu_vendor != there->cpu_vendor
                ? g_strdup_printf("the VM has a host CPU of vendor %s, but node '%s' has %s",
                                  here->cpu_vendor, check->target->name, there->cpu_vendor)
                : guest_cpu_lacking(check->target->name, here->cpu_features, there->cpu_features,
                                    disabled->data);
        if (why != NULL) {
            obstacles_add(check->obstacles, GUEST_OBSTACLE_OTHER, "cpu", "cpu: %s", why);
        }
    }
}

GPtrArray *
guest_needs_check_migration(const GuestNeeds *needs, const GuestNode *target,
                            const GuestMigrationOptions *options)
{
    Check check = { needs, target, options, obstacles_new() };
    const NodeCondition *disk = node_conditions_find(target->conditions, NODE_CANNOT_WRITE, NULL);

    if (disk != NULL) {
        obstacles_add(check.obstacles, GUEST_OBSTACLE_OTHER, NULL, "node '%s' cannot write: %s",
                      target->name, disk->text);
    }
    const char *no_address = guest_node_lacks(target, GUEST_MIGRATION_RESOURCE);
    if (no_address != NULL && options->running && options->has_default_network) {
        obstacles_add(check.obstacles, GUEST_OBSTACLE_OTHER, NULL, "%s", no_address);
    }
    obstacles_check_restore(check.obstacles, needs);
    check_devices(&check);
    if (needs->current->invalid != NULL) {
        obstacles_add(check.obstacles, GUEST_OBSTACLE_OTHER, NULL, "%s", needs->current->invalid);
    }
    for (guint i = 0; i < needs->current->all->len; i++) {
        const Need *need = needs->current->all->pdata[i];

        if (need->kind != NEED_HOST && need->kind != NEED_SNIPPET && need->kind != NEED_FIREWALL) {
            check_volume(&check, need, true);
        }
    }
    for (guint i = 0; i < needs->others->len; i++) {
        check_volume(&check, needs->others->pdata[i], false);
    }
    check_host(&check);
    check_host_cpu(&check);
    return check.obstacles;
}
