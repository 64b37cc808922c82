#include "ops/vm/obstacles.h"
#include <string.h>
#include "cfs/client/datacenter.h"
#include "guest/core/restore_lock.h"
#include "guest/core/volumes.h"
#include "guest/device/cpu.h"
#include "guest/device/hardware.h"
#include "guest/device/resources.h"
#include "guest/operation/addresses.h"
#include "guest/migrate/migrate.h"
#include "guest/volume/release.h"
#include "ops/ha/request.h"
#include "ops/stream_network.h"
#include "ops/vm/migrate.h"
#include "replication/state/files.h"
#include "replication/migrate/move.h"
#include "storage/files/backing.h"

/* Who has a copy on one node and names another has mostly made a slip, which costs a full copy. */
bool
vm_check_replicated(CfsClient *cfs, uint32_t vmid, const char *target, GError **error)
{
    g_autoptr(GPtrArray) jobs = guest_running(vmid) ? replication_read_jobs(cfs, NULL) : NULL;
    bool replicated = false, there = false;

    for (guint i = 0; jobs != NULL && i < jobs->len; i++) {
        const ReplicationJob *job = jobs->pdata[i];

        if (job->vmid == vmid && job->remove_job == NULL) {
            replicated = true;
            there =
                there || g_strcmp0(replication_job_peer(job, cfs_client_node(cfs)), target) == 0;
        }
    }
    return !replicated || there
           || q_set_error(error, Q_ERROR_CONFLICT,
                          "Cannot live-migrate replicated VM to node '%s' - not a replication "
                          "target. Use 'force' to override.",
                          target);
}

bool
vm_changes_storages(const char *pairs)
{
    return pairs != NULL && strcmp(pairs, "1") != 0;
}

typedef struct {
    Ops *ops;
    CfsClient *cfs;
    StorageSet *set;
    const GuestFile *file;
    const char *pairs, *network;
    bool force, managed;
    bool is_to_run;                /* on the target: it runs, or HA is to start it */
    const GuestHardware *hardware; /* empty if it does not run, or QEMU is too busy to say */
} Look;

/* What speaks against @target, as far as this node knows. */
static GPtrArray *
reasons_here(const Look *look, const char *target)
{
    const GuestFile *file = look->file;
    GuestMigrationOptions options = { .targetstorage = look->pairs,
                                      .running = guest_running(file->vmid),
                                      .forced = look->force || look->managed,
                                      .ejects_media = look->managed };
    g_autoptr(GError) locked = NULL, replicated = NULL, written = NULL;
    GPtrArray *reasons = guest_migrate_obstacles(look->cfs, look->set, file, target, options);

    /* That opens the images, and would say again much of what has been said. */
    char *copying = reasons->len == 0
                        ? replication_move_obstacle(look->cfs, file->vmid, target, look->pairs)
                        : NULL;
    if (copying != NULL) {
        g_ptr_array_add(reasons, copying);
    }
    if (reasons->len == 0 && !options.running
        && !guest_migrate_check_no_writers(look->cfs, file, false, &written)) {
        g_ptr_array_add(reasons, g_strdup(written->message));
    }
    if (!guest_file_check_lock(file, false, &locked)) {
        g_ptr_array_add(reasons, g_strdup(locked->message));
    }
    if (!look->force && !look->managed
        && !vm_check_replicated(look->cfs, file->vmid, target, &replicated)) {
        g_ptr_array_add(reasons, g_strdup(replicated->message));
    }
    if (look->managed) {
        g_autofree char *sid = g_strdup_printf("vm:%u", file->vmid);
        ha_move_obstacles(look->cfs, sid, target, reasons);
    }
    if (look->managed && vm_changes_storages(look->pairs)) {
        g_ptr_array_add(reasons, g_strdup(HA_KEEPS_STORAGES));
    }
    return reasons;
}

/* Of a stopped guest on shared storage nothing goes by it. */
static void
check_network(const Look *look, const char *target, GPtrArray *reasons)
{
    g_autoptr(GPtrArray) copied = vm_migrate_storages(look->cfs, look->file->vmid);
    g_autoptr(GError) failed = NULL;

    if (look->network == NULL || (!guest_running(look->file->vmid) && copied->len == 0)) {
        return;
    }
    g_autofree char *address = stream_address_there(look->ops, target, look->network, &failed);
    if (failed != NULL) {
        g_ptr_array_add(reasons, g_strdup(failed->message));
    }
}

static void
check_cpu(const Look *look, const char *target, JsonObject *answer, GPtrArray *reasons)
{
    const GuestHardware *hardware = look->hardware;
    g_autoptr(GError) why = NULL;

    if (hardware->cpu != NULL
        && !guest_cpu_check_target(guest_config_main(look->file->config), hardware->cpu, target,
                                   q_json_object(answer, "cpu-offer"), &why)) {
        g_ptr_array_add(reasons, g_strdup(why->message));
    }
}

/* Everything that speaks against @target, from here and from there. */
static GPtrArray *
find_reasons(const Look *look, const char *target, GHashTable *online)
{
    GPtrArray *reasons = reasons_here(look, target);
    VmMigratePeer asker = { look->ops, target, look->file->vmid };
    g_autoptr(JsonObject) parameters = json_object_new();
    g_autoptr(GError) failed = NULL;

    if (!g_hash_table_contains(online, target)) {
        g_ptr_array_add(reasons, g_strdup("the node is offline"));
        return reasons;
    }
    json_object_set_string_member(parameters, "source", look->ops->node);
    if (look->hardware->machine != NULL) {
        json_object_set_string_member(parameters, "machine", look->hardware->machine);
        json_object_set_boolean_member(parameters, "kvm", look->hardware->kvm);
    }
    q_json_set_optional(parameters, "nets-host-mtu", look->hardware->nets_mtu);
    g_autoptr(JsonObject) answer = vm_migrate_ask(false, parameters, &asker, &failed);
    JsonArray *rows = answer != NULL ? q_json_array(answer, "reasons") : NULL;
    if (answer == NULL) {
        g_ptr_array_add(reasons, g_strdup(failed->message));
        return reasons;
    }
    check_network(look, target, reasons);
    check_cpu(look, target, answer, reasons);
    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        const char *reason = json_array_get_string_element(rows, i);

        if (g_ptr_array_find_with_equal_func(reasons, reason, g_str_equal, NULL)) {
            continue;
        }
        if (look->is_to_run) {
            g_ptr_array_add(reasons, g_strdup(reason));
        } else if (look->ops->is_task) {
            ops_log(look->ops, "%s: warning: the VM cannot start there: %s", target, reason);
        }
    }
    return reasons;
}

bool
qemu_look_at_nodes(Ops *ops, const GuestFile *file, const char *only, const char *pairs,
                   const char *network, bool force, QemuNodeFunc each, gpointer data,
                   GError **error)
{
    CfsClient *cfs = ops_cfs(ops, error);
    g_autoptr(StorageSet) set = cfs != NULL ? storage_set_read(cfs, error) : NULL;
    g_autoptr(GHashTable) online = NULL;
    g_autoptr(GPtrArray) nodes = set != NULL ? ha_cluster_nodes(cfs, &online, error) : NULL;
    g_auto(GuestHardware) hardware = { 0 };
    g_auto(GuestHa) ha = { 0 };

    if (nodes == NULL || !guest_ha_read(cfs, file->vmid, &ha, error)) {
        return false;
    }
    guest_hardware_read(file->vmid, guest_config_main(file->config), &hardware, NULL);
    g_autofree char *way =
        network != NULL ? g_strdup(network) : datacenter_network(cfs, "migration");
    bool is_to_run = guest_running(file->vmid) || (ha.managed && g_str_equal(ha.state, "started"));
    g_autofree char *left_behind = ops->is_task ? guest_nics_left_behind(cfs, file->config) : NULL;
    if (left_behind != NULL) {
        ops_log(ops, "warning: %s", left_behind);
    }
    Look look = { ops, cfs, set, file, pairs, way, force, ha.managed, is_to_run, &hardware };
    for (guint i = 0; i < nodes->len; i++) {
        const char *node = nodes->pdata[i];
        if (strcmp(node, ops->node) != 0 && (only == NULL || strcmp(node, only) == 0)) {
            g_autoptr(GPtrArray) reasons = find_reasons(&look, node, online);
            each(node, reasons, data);
        }
    }
    return true;
}

static bool
has_running_task(CfsClient *cfs, const char *node, uint32_t vmid, const char *lock)
{
    g_autofree char *text = cfs_status_get(cfs, node, "tasklist", NULL);
    g_autoptr(JsonNode) list = text != NULL ? q_json_parse(text, -1, NULL) : NULL;
    g_autofree char *id = g_strdup_printf("%u", vmid);
    JsonArray *rows = q_json_rows(list);

    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonObject *task = json_array_get_object_element(rows, i);

        if (!json_object_has_member(task, "status")
            && (strcmp(q_json_string(task, "id", ""), id) == 0
                || (strcmp(lock, "backup") == 0
                    && strcmp(q_json_string(task, "type", ""), "vzdump") == 0))) {
            return true;
        }
    }
    return false;
}

/* A boot removes the lock of a task that it has interrupted. */
static char *
lasting_lock(CfsClient *cfs, const char *node, const GuestFile *file)
{
    const char *lock = guest_get(guest_config_main(file->config), "lock");

    if (lock == NULL || q_is_word_of("suspended " GUEST_LOCK_LIVE_RESTORE, lock)
        || has_running_task(cfs, node, file->vmid, lock)) {
        return NULL;
    }
    return g_strdup_printf("it is locked (%s), and no task is working on it", lock);
}

/* A running QEMU keeps a deleted file open. Only the VM's own node can see that. */
static char *
deleted_disk(StorageSet *set, const GuestSection *section)
{
    g_autoptr(GPtrArray) keys = guest_section_keys(section);

    for (guint i = 0; i < keys->len; i++) {
        const char *key = keys->pdata[i];
        g_autofree char *volume = guest_volume_of(section, key);
        g_autofree char *id = volume != NULL ? g_strndup(volume, strcspn(volume, ":")) : NULL;
        const QSection *storage = id != NULL ? storage_set_section(set, id, NULL) : NULL;
        g_autoptr(GError) error = NULL;

        if (storage == NULL || storage_section_is_shared(storage) || g_str_has_prefix(key, "unused")
            || guest_volume_is_cloudinit(volume) || strstr(volume, ":iso/") != NULL) {
            continue;
        }
        g_autoptr(StorageVolume) found = storage_volume_stat(set, volume, &error);
        g_autofree char *path = found != NULL && g_strcmp0(found->format, "qcow2") == 0
                                    ? storage_path(set, volume, NULL, NULL, NULL, NULL)
                                    : NULL;
        if (g_error_matches(error, Q_ERROR, Q_ERROR_NOT_FOUND)
            || (path != NULL && !storage_check_backing_files(storage, path, &error))) {
            return g_strdup_printf("%s: %s", key, error->message);
        }
    }
    return NULL;
}

char *
vm_deleted_disk(CfsClient *cfs, StorageSet *set, uint32_t vmid)
{
    g_autoptr(GuestFile) file = guest_file_read(cfs, cfs_client_node(cfs), vmid, NULL);

    return file != NULL ? deleted_disk(set, guest_config_main(file->config)) : NULL;
}

char *
vm_disk_of_other_user(CfsClient *cfs, StorageSet *set, const uint32_t *vmids, size_t count)
{
    g_autoptr(GPtrArray) volumes = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(GError) error = NULL;

    for (size_t i = 0; i < count; i++) {
        g_autoptr(GuestFile) file = guest_file_read(cfs, cfs_client_node(cfs), vmids[i], NULL);

        if (file != NULL) {
            g_ptr_array_extend_and_steal(volumes, guest_disks_owned(file->config, vmids[i]));
        }
    }
    return volume_release_check_migration(set, cfs, volumes, &error) || error->code != Q_ERROR_BUSY
               ? NULL
               : g_strdup(error->message);
}

char *
vm_why_no_restart(CfsClient *cfs, const char *node, uint32_t vmid)
{
    g_autoptr(GuestFile) file = guest_file_read(cfs, node, vmid, NULL);
    g_autoptr(StorageSet) set = file != NULL ? storage_set_read(cfs, NULL) : NULL;

    if (set == NULL) {
        return NULL;
    }
    char *why = lasting_lock(cfs, node, file);
    if (why == NULL && strcmp(node, cfs_client_node(cfs)) == 0) {
        why = deleted_disk(set, guest_config_main(file->config));
    }
    if (why != NULL) {
        return why;
    }
    g_autoptr(GuestNeeds) needs = guest_needs_new(file->config, vmid);
    if (guest_needs_pending_error(needs) != NULL) {
        return g_strconcat("its pending changes are invalid: ", guest_needs_pending_error(needs),
                           NULL);
    }
    g_autoptr(GuestNode) home = guest_node_read(cfs, set, node, true);
    g_autoptr(GPtrArray) obstacles = guest_needs_check_start(needs, home, true);
    guest_obstacles_relax(obstacles, needs, node, NULL);
    return guest_obstacles_text(obstacles, true);
}
