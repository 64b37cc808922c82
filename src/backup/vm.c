#include <string.h>
#include "backup/cancel.h"
#include "backup/core/job_state.h"
#include "backup/core/progress.h"
#include "backup/identity.h"
#include "backup/host_options.h"
#include "backup/jobs.h"
#include "backup/options.h"
#include "backup/vm_config.h"
#include "backup/vm_priv.h"
#include "cfs/client/queries.h"
#include "guest/config/history.h"
#include "guest/fault/disk_faults.h"
#include "guest/operation/stored.h"
#include "guest/operation/write.h"
#include "storage/backup.h"
#include "storage/config/backup_cluster.h"
#include "storage/medium.h"
#include "storage/plugins/plugin.h"
#include "storage/restic/store.h"
#include "sys/clock.h"

enum {
    HA_POLL_MS = 1000,
    QUORUM_WAIT_MS = 120000, /* for the unlock that confirms the backup of a stopped VM */
    RETRY_US = 500 * 1000,
    STOP_WAIT_MAX_MIN = 24 * 60,
};

void
backup_result_free(BackupResult *result)
{
    g_free(result->name);
    g_free(result->failure);
    g_free(result->path);
    g_free(result);
}

static void
backup_clear(Backup *backup)
{
    backup_capture_free(backup->capture);
    backup_tracking_free(backup->tracking);
    g_free(backup->partial);
    g_clear_pointer(&backup->volumes, g_ptr_array_unref);
    g_clear_pointer(&backup->target, json_object_unref);
    storage_set_free(backup->set);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Backup, backup_clear)

static bool
has_mode(const Backup *backup, const char *mode)
{
    return strcmp(backup_option(backup->options, "mode"), mode) == 0;
}

static int
zstd_threads(const Backup *backup)
{
    int threads = (int)backup_option_int(backup->options, "zstd");

    return threads > 0 ? threads : (int)(g_get_num_processors() + 1) / 2;
}

/* ------------------------------------------------------------------ the helper */

static bool
check_ha(Backup *backup, GError **error)
{
    if (q_clock_mono_ms() - backup->ha_polled_ms < HA_POLL_MS) {
        return true;
    }
    const char *action = backup_ha_needs(backup->call.cfs, backup->call.vmid);
    backup->ha_polled_ms = q_clock_mono_ms();
    return action == NULL || backup_ha_yields(backup->call.cfs, backup->call.vmid)
           || q_set_error(error, Q_ERROR_BUSY, "cancelled: HA has to %s the VM", action);
}

static bool
may_continue(gpointer data, GError **error)
{
    Backup *backup = data;

    return backup_check_cancelled(error)
           && (backup->capture == NULL
               || (backup_capture_check(backup->capture, error) && check_ha(backup, error)));
}

static JsonObject *
run_step(Backup *backup, const char *step, GError **error)
{
    BackupWatch watch = { backup->log, BACKUP_STALL_MS, may_continue, backup, &backup->is_full };

    return backup_helper_call(step, backup->target, &watch, error);
}

/* ------------------------------------------------------------------ before the VM is locked */

/* The line is the record of an archive's owner, and has to be at the start of its log. */
static bool
describe_owner(Backup *backup, GError **error)
{
    g_autofree char *cluster = storage_backup_cluster(backup->call.cfs, error);
    g_autoptr(QSectionConfig) config =
        cluster != NULL ? backup_jobs_read(backup->call.cfs, error) : NULL;

    if (config == NULL) {
        return false;
    }
    StorageOwner owner = storage_owner_make(cluster, backup->request->job);
    g_autofree char *line = storage_owner_log_line(&owner);
    g_autoptr(GPtrArray) jobs = backup_jobs_list(config);
    JsonObject *ids = json_object_new();
    for (guint i = 0; i < jobs->len; i++) {
        json_object_set_boolean_member(ids, q_section_id(jobs->pdata[i]), true);
    }
    json_object_set_object_member(backup->target, "jobs", ids);
    json_object_set_string_member(backup->target, "cluster", cluster);
    q_json_set_optional(backup->target, "job", backup->request->job);
    backup_info(backup->log, "%s", line);
    return true;
}

static bool
check_vm(Backup *backup, GError **error)
{
    uint32_t vmid = backup->call.vmid;
    g_autoptr(GError) cause = NULL;
    g_autoptr(GuestFile) file = guest_file_read(backup->call.cfs, NULL, vmid, &cause);
    g_auto(GuestHa) ha = { 0 };

    if (file == NULL) {
        g_autofree char *node = guest_find_node(backup->call.cfs, vmid, NULL);

        if (node == NULL || cause->code != Q_ERROR_NOT_FOUND) {
            return q_set_error(error, Q_ERROR_NOT_FOUND, "unable to find VM '%u'", vmid);
        }
        return strcmp(node, cfs_client_node(backup->call.cfs)) == 0
                   ? q_set_error(error, Q_ERROR_UNSUPPORTED, "containers cannot be backed up")
                   : q_set_error(error, Q_ERROR_BUSY, "VM %u is on node '%s' now", vmid, node);
    }
    g_free(backup->result->name);
    backup->result->name = guest_config_name(guest_config_main(file->config), vmid);
    json_object_set_object_member(backup->target, "identity",
                                  backup_identity(guest_config_main(file->config)));
    json_object_set_boolean_member(backup->target, "was-stopped", !guest_running(vmid));
    json_object_set_int_member(backup->target, "period", backup->request->period_s);
    backup->hook.name = backup->result->name;
    const char *cluster = cfs_client_cluster(backup->call.cfs);
    backup->first_repository =
        restic_name_first(*cluster != '\0' ? cluster : cfs_client_node(backup->call.cfs), vmid,
                          guest_created_s(guest_config_main(file->config)));
    backup->hook.mode = guest_running(vmid) ? backup->hook.mode : "stop";
    backup_info(backup->log, "VM Name: %s", backup->result->name);
    backup_info(backup->log, "status = %s", guest_running(vmid) ? "running" : "stopped");
    backup_info(backup->log, "backup mode: %s", backup_option(backup->options, "mode"));
    if (!has_mode(backup, "stop") || !guest_ha_read(backup->call.cfs, vmid, &ha, error)) {
        return !has_mode(backup, "stop");
    }
    return !ha.managed || (strcmp(ha.state, "started") != 0 && !guest_running(vmid))
           || q_set_error(error, Q_ERROR_UNSUPPORTED,
                          "cannot use stop mode for VM %u, which HA manages: use snapshot mode",
                          vmid);
}

static void
choose_format(Backup *backup, const char *storage)
{
    const QSection *section = storage_set_section(backup->set, storage, NULL);

    if (section != NULL && restic_is_storage(section)) {
        backup->format = &backup_format_restic;
    }
    if (backup->format->describe != NULL) {
        backup->format->describe(backup);
    }
}

static bool
describe_target(Backup *backup, GError **error)
{
    const char *storage = backup_option(backup->options, "storage");
    g_autofree char *text = cfs_read_or_empty(backup->call.cfs, "storage.cfg", NULL, error);
    const StoragePrune *keep = &backup->retention;

    if (text == NULL || (backup->set = storage_set_read(backup->call.cfs, error)) == NULL
        || !storage_prune_parse(backup_option(backup->options, "prune-backups"), &backup->retention,
                                error)) {
        return false;
    }
    backup->retention_count =
        keep->last + keep->hourly + keep->daily + keep->weekly + keep->monthly + keep->yearly;
    json_object_set_int_member(backup->target, "vmid", backup->call.vmid);
    if (backup->request->stream != NULL) {
        json_object_set_string_member(backup->target, "stream", backup->request->stream);
    } else if (storage != NULL) {
        json_object_set_string_member(backup->target, "storage", storage);
        json_object_set_string_member(backup->target, "storage-cfg", text);
        q_json_set_optional(backup->target, "storage-media", storage_set_media(backup->set));
        choose_format(backup, storage);
    } else {
        json_object_set_string_member(backup->target, "dumpdir",
                                      backup_option(backup->options, "dumpdir"));
    }
    return true;
}

static bool
prepare_target(Backup *backup, GError **error)
{
    bool protects = backup_option_bool(backup->options, "protected");

    if (backup->retention_count > 0 && !backup_option_bool(backup->options, "remove")
        && !protects) {
        json_object_set_int_member(backup->target, "count-max", backup->retention_count);
    }
    if (protects) {
        json_object_set_int_member(backup->target, "protected-max", backup->request->protected_max);
    }
    if (backup->format->preparing != NULL) {
        backup->format->preparing(backup);
    }
    g_autoptr(JsonObject) result = run_step(backup, "prepare", error);
    if (result == NULL) {
        /* A compaction does not help against a limit of the number of backups. */
        backup->is_full &= q_json_int(backup->target, "count-max", -1) < 0
                           && q_json_int(backup->target, "protected-max", -1) < 0;
        return false;
    }
    backup->format->prepared(backup, result);
    backup->hook.archive = q_json_string(backup->target, "path", NULL);
    return true;
}

/* @directory: (out) (transfer full) (nullable) */
static bool
find_scratch_dir(Backup *backup, char **directory, GError **error)
{
    g_autofree char *id = backup_options_fleecing(backup->options);
    Storage *storage = id != NULL ? storage_get(backup->set, id, error) : NULL;

    if (storage == NULL) {
        return id == NULL || q_prefix_error(error, "fleecing: ");
    }
    const QSection *section = storage_section(storage);
    *directory = files_by_nfs(section) ? NULL : storage_section_path(section);
    if (*directory == NULL) {
        backup_warn(backup->log,
                    "fleecing: storage '%s' is not a mounted file system; using the "
                    "default place for scratch images",
                    id);
        return true;
    }
    return storage_activate(storage, error) || q_prefix_error(error, "fleecing: ");
}

/* ------------------------------------------------------------------ while the VM is locked */

/* The lock word keeps other operations out, so the configuration's lock is held only briefly. */
static bool
lock_vm(Backup *backup, GError **error)
{
    const GuestCall *call = &backup->call;
    g_autoptr(Operation) config = NULL;
    g_autoptr(GuestFile) file = operation_begin_read(call, OPERATION_CLEANUP, &config, error);

    if (file == NULL) {
        return false;
    }
    /* Not Q_ERROR_BUSY: such a lock may stay for weeks. */
    const char *reason = guest_get(guest_config_main(file->config), "lock");
    if (reason != NULL && strcmp(reason, "migrate") != 0) {
        return q_set_error(error, Q_ERROR_INVALID, "VM is locked (%s)", reason);
    }
    if (!backup_check_drives(file->text, guest_config_main(file->config), error)
        || !guest_file_check_lock(file, false, error)) {
        return false;
    }
    guest_set(guest_config_main(file->config), "lock", "backup");
    g_autofree char *text = guest_config_text(file->config);
    g_autoptr(CfsTxn) txn = cfs_txn_new();
    OperationUpdate update = { .begun =
                                   &(Effect){ EFFECT_LOCKED, .owner = "", .subject = "backup" } };
    cfs_txn_if_version(txn, file->path, file->version);
    cfs_txn_if_mig(txn, file->vmid, NULL);
    cfs_txn_write(txn, file->path, text);
    return operation_amend(call->cfs, txn, call->vmid, text, update, NULL, error)
           && cfs_txn_commit(call->cfs, g_steal_pointer(&txn), NULL, error);
}

static bool
restart_paused(Backup *backup, GError **error)
{
    GuestCall call = backup->call;
    int64_t wait_min = MIN(backup_option_int(backup->options, "stopwait"), STOP_WAIT_MAX_MIN);

    call.skiplock = call.paused = true;
    call.timeout_s = (int)MAX(wait_min * 60, 1);
    backup_info(backup->log, "shutting down the VM, and starting it paused");
    return guest_reboot(&call, error);
}

static bool
add_configuration(Backup *backup, const GuestSection *section, GError **error)
{
    g_autofree char *path = g_strdup_printf("firewall/%u.fw", backup->call.vmid);
    g_autofree char *config = backup_config_text(section, backup->volumes);
    uint64_t version = CFS_ABSENT;
    g_autofree char *firewall = cfs_read_or_empty(backup->call.cfs, path, &version, error);

    backup_record_host_options(backup->call.cfs, backup->call.vmid, section);
    json_object_set_string_member(backup->target, "config", config);
    if (firewall != NULL && version != CFS_ABSENT) {
        json_object_set_string_member(backup->target, "firewall", firewall);
    }
    return firewall != NULL;
}

static bool
take_capture(Backup *backup, const char *scratch_dir, GError **error)
{
    const GuestCall *call = &backup->call;
    g_autoptr(Operation) config = NULL;
    g_autoptr(GuestFile) file = operation_begin_read(call, OPERATION_CLEANUP, &config, error);

    if (file == NULL) {
        return false;
    }
    const GuestSection *section = guest_config_main(file->config);
    backup->volumes = backup_volumes(section);
    for (guint i = 0; i < backup->volumes->len; i++) {
        const BackupVolume *volume = backup->volumes->pdata[i];

        backup_info(backup->log, "%s disk '%s' '%s' (%s)", volume->included ? "include" : "exclude",
                    volume->key, volume->volume, volume->reason);
    }
    BackupCaptureOptions options = { .call = call,
                                     .set = backup->set,
                                     .section = section,
                                     .volumes = backup->volumes,
                                     .scratch_dir = scratch_dir,
                                     .tracking = backup->tracking,
                                     .pause = !has_mode(backup, "snapshot") };
    backup->capture = backup_capture_take(&options, error);
    return backup->capture != NULL && add_configuration(backup, section, error);
}

static bool
write_data(Backup *backup, GError **error)
{
    JsonObject *target = backup->target;
    int64_t began_ms = q_clock_mono_ms();

    json_object_set_array_member(target, "disks", backup_capture_disks(backup->capture));
    json_object_set_int_member(target, "threads", zstd_threads(backup));
    json_object_set_int_member(target, "bwlimit", backup_option_int(backup->options, "bwlimit"));
    json_object_set_int_member(target, "ionice", backup_option_int(backup->options, "ionice"));
    backup->format->writing(backup);
    g_autoptr(JsonObject) result = run_step(backup, "write", error);
    if (result == NULL
        || (!backup_capture_is_live(backup->capture)
            && !backup_capture_check(backup->capture, error))
        || !disk_faults_confirm(&backup->call, DISK_USE_BACKUP, began_ms, error)) {
        return false;
    }
    backup->result->size_bytes = (uint64_t)q_json_int(result, "size", 0);
    backup->format->written(backup, result);
    return true;
}

/* No hook runs while the VM is paused or frozen. */
static bool
capture_running(Backup *backup, const char *scratch_dir, GError **error)
{
    return backup_hook_run(&backup->hook, "pre-stop", error)
           && (!has_mode(backup, "stop") || restart_paused(backup, error))
           && take_capture(backup, scratch_dir, error)
           && backup_hook_run(&backup->hook, "pre-restart", error)
           && backup_hook_run(&backup->hook, "post-restart", error);
}

static bool
copy_locked(Backup *backup, GError **error)
{
    bool running = guest_running(backup->call.vmid);
    g_autofree char *scratch_dir = NULL;

    return (!running || find_scratch_dir(backup, &scratch_dir, error))
           && backup_check_cancelled(error)
           && (running ? capture_running(backup, scratch_dir, error)
                       : take_capture(backup, NULL, error))
           && write_data(backup, error);
}

/* Only the lock has kept others from starting a stopped VM, on another node too. So its archive
 * counts only after a committed update has found the lock still there. */
static bool
unlock_confirming(Backup *backup, GError **error)
{
    int64_t deadline_ms = q_clock_mono_ms() + QUORUM_WAIT_MS;
    const GuestCall *call = &backup->call;

    for (;;) {
        g_autoptr(GError) cause = NULL;
        g_autoptr(GuestFile) file = guest_file_read(call->cfs, NULL, call->vmid, &cause);
        GuestSection *main = file != NULL ? guest_config_main(file->config) : NULL;

        if (main != NULL ? g_strcmp0(guest_get(main, "lock"), "backup") != 0
                         : cause->code == Q_ERROR_NOT_FOUND) {
            return q_set_error(error, Q_ERROR_CONFLICT,
                               "the VM was unlocked or moved, so its disks may have changed");
        }
        if (main != NULL) {
            guest_set(main, "lock", NULL);
            if (guest_file_write(call->cfs, file, &cause)) {
                return true;
            }
        }
        if ((cause->code != Q_ERROR_NO_QUORUM && cause->code != Q_ERROR_CONFLICT)
            || q_clock_mono_ms() > deadline_ms || backup_cancellation() != BACKUP_NOT_CANCELLED) {
            g_propagate_prefixed_error(error, g_steal_pointer(&cause), "cannot unlock the VM: ");
            return false;
        }
        g_usleep(RETRY_US);
    }
}

static bool
copy(Backup *backup, GError **error)
{
    g_autoptr(Operation) operation = operation_begin(&backup->call, OPERATION_BACKUP, error);
    bool copied = operation != NULL && lock_vm(backup, error)
                  && (backup->format->locked == NULL || backup->format->locked(backup, error))
                  && copy_locked(backup, error)
                  && (backup_capture_is_live(backup->capture) || unlock_confirming(backup, error));

    g_clear_pointer(&backup->capture, backup_capture_free);
    if (copied && backup->format->copied != NULL) {
        backup->format->copied(backup);
    }
    return copied;
}

/* ------------------------------------------------------------------ after the VM is free again */

static bool
commit(Backup *backup, GError **error)
{
    JsonObject *target = backup->target;
    const char *template = backup_option(backup->options, "notes-template");
    g_autofree char *vmid = g_strdup_printf("%u", backup->call.vmid);
    const char *cluster = cfs_client_cluster(backup->call.cfs);
    BackupNotesValues values = { .cluster = *cluster != '\0' ? cluster : "standalone node",
                                 .guestname = backup->result->name,
                                 .node = cfs_client_node(backup->call.cfs),
                                 .vmid = vmid };
    g_autofree char *notes = backup_notes_expand(template != NULL ? template : "", &values, error);
    BackupWatch watch = { backup->log, BACKUP_STALL_MS, .is_full = &backup->is_full };

    if (notes == NULL) {
        return false;
    }
    json_object_set_string_member(target, "notes", notes);
    json_object_set_string_member(target, "log", backup->log->vm->str);
    json_object_set_boolean_member(target, "protected",
                                   backup_option_bool(backup->options, "protected"));
    if (backup->retention_count > 0 && backup_option_bool(backup->options, "remove")) {
        json_object_set_string_member(target, "prune",
                                      backup_option(backup->options, "prune-backups"));
    }
    g_autoptr(JsonObject) result = backup_helper_call("commit", target, &watch, error);
    backup->result->path = result != NULL ? g_strdup(q_json_string(target, "path", "")) : NULL;
    if (result != nullptr && q_json_bool(result, "unpruned", false)) {
        backup->result->failed_step = BACKUP_STEP_RETENTION;
    }
    return result != NULL;
}

static bool
run(Backup *backup, GError **error)
{
    bool to_file = backup->request->stream == NULL;

    return backup_check_cancelled(error) && describe_owner(backup, error) && check_vm(backup, error)
           && describe_target(backup, error) && (!to_file || prepare_target(backup, error))
           && backup_hook_run(&backup->hook, "backup-start", error) && copy(backup, error)
           && (!to_file || commit(backup, error))
           && backup_hook_run(&backup->hook, "backup-end", error);
}

/* Returns: whether to try again, because the target was full and has been compacted */
static bool
attempt(const BackupRequest *request, BackupResult *result, int64_t started_ms)
{
    uint32_t vmid = result->vmid;
    g_auto(Backup) backup = { .request = request,
                              .format = &backup_format_vma,
                              .options = request->options,
                              .log = request->log,
                              .call = request->guest,
                              .result = result,
                              .hook = request->hook,
                              .target = json_object_new() };
    g_autoptr(GError) error = NULL;

    backup.call.vmid = vmid;
    backup.hook.vmid = vmid;
    backup.hook.mode = backup_option(request->options, "mode");
    backup.hook.poll = may_continue;
    backup.hook.data = &backup;
    backup.call.say = backup_log_say;
    backup.call.data = request->log;
    bool succeeded = run(&backup, &error);
    if (!succeeded && backup.is_full && backup.format->make_room != NULL
        && backup.format->make_room(&backup, error)) {
        return true;
    }
    result->duration_s = (q_clock_mono_ms() - started_ms) / 1000;
    if (succeeded) {
        g_autofree char *duration = backup_duration_text(result->duration_s);

        backup_info(request->log, "Finished Backup of VM %u (%s)", vmid, duration);
    } else {
        result->failure = g_strdup(error->message);
        result->interrupted = error->code == Q_ERROR_BUSY || error->code == Q_ERROR_CONFLICT
                              || error->code == Q_ERROR_NO_QUORUM || error->code == Q_ERROR_UNKNOWN
                              || error->code == Q_ERROR_UNREACHABLE;
        result->size_bytes = 0;
        backup_error(request->log, "Backup of VM %u failed - %s", vmid, error->message);
        backup_hook_notify(&backup.hook, "backup-abort");
    }
    backup.format->end(&backup);
    *request->is_compacted &= !succeeded; /* its retention has made more data unused */
    return false;
}

BackupResult *
backup_vm(const BackupRequest *request, uint32_t vmid)
{
    BackupResult *result = g_new(BackupResult, 1);
    int64_t started_ms = q_clock_mono_ms();

    *result = (BackupResult){ .vmid = vmid, .started_s = q_clock_wall_s() };
    backup_log_begin_vm(request->log);
    backup_info(request->log, "Starting Backup of VM %u (qemu)", vmid);
    while (attempt(request, result, started_ms)) { /* at most twice: see is_compacted */
    }
    return result;
}
