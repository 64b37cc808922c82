#include <unistd.h>
#include "backup/cancel.h"
#include "backup/core/progress.h"
#include "backup/options.h"
#include "backup/restic/compaction.h"
#include "backup/vm_priv.h"
#include "base/json_write.h"
#include "notify/notify.h"
#include "storage/plugins/plugin.h"
#include "storage/restic/core/comparison.h"
#include "storage/restic/state.h"
#include "sys/clock.h"
#include "sys/wait.h"
#include "task/task.h"

/* The worker's part of a backup to a storage of the type restic. */

static void
describe_repository(Backup *backup)
{
    json_object_set_string_member(backup->target, "series", backup->first_repository.series);
    json_object_set_int_member(backup->target, "worker", getpid());
    json_object_set_int_member(backup->target, "lockwait",
                               backup_option_int(backup->options, "lockwait"));
}

static void
pass_on(Backup *backup, JsonObject *result)
{
    json_object_foreach_member(result, q_json_copy_member, backup->target);
}

static const char *
why_compare(const Backup *backup)
{
    int64_t time_s = q_json_int(backup->target, "time", 0);

    if (backup_option_bool(backup->options, "compare")) {
        return "the option compare is set";
    }
    return restic_comparison_is_due(q_json_int(backup->target, "compared", time_s), time_s)
               ? "a comparison is due every 30 days"
               : NULL;
}

static void
begin_tracking(Backup *backup, JsonObject *result)
{
    pass_on(backup, result);
    q_json_set_optional(backup->target, "compare", why_compare(backup));
    backup->tracking = backup_tracking_new(backup->call.vmid, backup->target, backup->log);
}

/* Returns: (transfer full) */
static char *
describe_missed(const Backup *backup, JsonObject *missed)
{
    int64_t compared_s = q_json_int(backup->target, "compared", 0);
    g_autofree char *time = restic_time_text(compared_s);
    g_autoptr(GList) keys = json_object_get_members(missed);
    GString *text = g_string_new(NULL);

    g_string_printf(text, "the comparison found changes that the dirty bitmaps of VM %u lacked:",
                    backup->call.vmid);
    for (const GList *key = keys; key != NULL; key = key->next) {
        int64_t count = q_json_int(missed, key->data, 0);

        g_string_append_printf(text, " %" G_GINT64_FORMAT " chunk%s of %s%s", count,
                               count == 1 ? "" : "s", (char *)key->data,
                               key->next != NULL ? "," : ".");
    }
    if (compared_s < q_json_int(backup->target, "parent-time", 0)) {
        g_string_append_printf(text,
                               " The backups on storage '%s' between %s and this one are "
                               "suspect.",
                               q_json_string(backup->target, "storage", ""), time);
    }
    g_string_append(text, " Check whether another program writes to the VM's disks.");
    return g_string_free(text, FALSE);
}

/* B4. The report of the task would call this backup successful, or may not be sent at all. */
static void
notify_missed(Backup *backup, JsonObject *missed)
{
    g_autofree char *text = describe_missed(backup, missed);
    g_autofree char *title =
        g_strdup_printf("Incremental backups of VM %u may lack changes", backup->call.vmid);
    g_autoptr(GError) error = NULL;

    backup_warn(backup->log, "%s", text);
    text[0] = g_ascii_toupper(text[0]);
    g_autoptr(NotifyEvent) event =
        notify_event_new("vzdump", cfs_client_node(backup->call.cfs), NOTIFY_ERROR, title, text);
    if (!notify_submit(event, &error)) {
        backup_warn(backup->log, "cannot queue the notification: %s", error->message);
    }
}

static void
log_repository(Backup *backup)
{
    backup_info(backup->log, "creating backup '%s' in repository '%s'",
                q_json_string(backup->target, "path", ""),
                q_json_string(backup->target, "repository", ""));
}

static void
finish_upload(Backup *backup, JsonObject *result)
{
    g_autofree char *data = backup_size_text((uint64_t)q_json_int(result, "data", 0));
    g_autofree char *size = backup_size_text(backup->result->size_bytes);
    JsonObject *missed = q_json_object(result, "missed");

    pass_on(backup, result);
    backup_info(backup->log, "the backup has %s of data; uploaded %s", data, size);
    backup_tracking_written(backup->tracking, q_json_string(result, "tree", ""), missed);
    if (missed != NULL) {
        notify_missed(backup, missed);
    }
}

/* A lock that stays becomes stale when this process exits. */
static void
unlock_repository(Backup *backup)
{
    BackupWatch watch = { backup->log, BACKUP_FINISH_STALL_MS };
    g_autoptr(GError) error = NULL;
    g_autoptr(JsonObject) result = backup_helper_call("finish", backup->target, &watch, &error);

    if (result == NULL) {
        backup_info(backup->log, "cannot unlock the repository: %s", error->message);
    }
}

static void
clean_up(Backup *backup)
{
    if (backup->result->path != NULL) {
        backup_tracking_committed(backup->tracking, q_json_string(backup->target, "tree", ""));
    } else if (json_object_has_member(backup->target, "repository")) {
        unlock_repository(backup);
    }
}

/* ------------------------------------------------------------------ a full storage */

static bool
may_compact(const Backup *backup)
{
    const QSection *section =
        storage_set_section(backup->set, backup_option(backup->options, "storage"), NULL);

    return !*backup->request->is_compacted && !q_section_get_bool(section, "append-only", false)
           && !q_section_get_bool(section, "read-only", false);
}

/* In a task of root's, because its log names the repositories of other users' VMs. The backup
 * continues after any result: the repositories that did not fail have been compacted. */
static void
compact(Backup *backup)
{
    constexpr int64_t POLL_MS = 200;
    g_autoptr(GError) error = NULL;
    g_autofree char *text = restic_compaction_start_reclaim(
        backup->call.cfs, backup_option(backup->options, "storage"), &error);
    g_autoptr(Upid) upid = text != NULL ? upid_parse(text, &error) : NULL;
    QWait wait = q_wait_begin(Q_WAIT_FOREVER, POLL_MS);

    *backup->request->is_compacted = true;
    if (upid == NULL) {
        backup_info(backup->log, "cannot start the compaction: %s", error->message);
        return;
    }
    while (task_running(upid)) {
        if (backup_cancellation() != BACKUP_NOT_CANCELLED || !q_wait_pause(&wait, NULL)) {
            return;
        }
    }
    g_autofree char *status = task_status(upid);
    backup_info(backup->log, "the compaction has ended: %s", status);
}

/* At most once a day, as a storage may stay that full. Servers do not report their space. */
static void
compact_if_nearly_full(Backup *backup)
{
    constexpr unsigned FREE_MIN_PERCENT = 10;
    constexpr int64_t DAY_S = 24 * 3600;
    const char *id = backup_option(backup->options, "storage");
    Storage *storage = storage_get(backup->set, id, NULL);
    StorageStatus status = { 0 };
    bool is_ours = false;

    if (storage == NULL || !may_compact(backup)
        || q_section_get(storage_section(storage), "repository", "")[0] != '/') {
        return;
    }
    storage_status_known(storage, &status);
    if (status.active && status.avail_bytes < status.total_bytes / 100 * FREE_MIN_PERCENT
        && restic_state_claim(backup->call.cfs, id, "nearly-full-day", q_clock_wall_s() / DAY_S,
                              &is_ours, NULL)
        && is_ours) {
        backup_info(backup->log, "storage '%s' has less than %u%% free: compacting it first", id,
                    FREE_MIN_PERCENT);
        compact(backup);
    }
    storage_status_clear(&status);
}

/* The backup's own locks have to be gone, or its repository would be skipped. */
static bool
make_room(Backup *backup, const GError *failure)
{
    if (!may_compact(backup)) {
        return false;
    }
    backup_info(backup->log, "%s; compacting the storage, and trying again", failure->message);
    backup_hook_notify(&backup->hook, "backup-abort");
    clean_up(backup);
    compact(backup);
    return true;
}

const BackupFormat backup_format_restic = {
    .describe = describe_repository,
    .preparing = compact_if_nearly_full,
    .prepared = begin_tracking,
    .writing = log_repository,
    .written = finish_upload,
    .end = clean_up,
    .make_room = make_room,
};
