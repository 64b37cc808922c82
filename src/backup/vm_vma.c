#include <string.h>
#include "backup/core/progress.h"
#include "backup/options.h"
#include "backup/sha256.h"
#include "backup/vm_priv.h"
#include "guest/operation/stored.h"

/* The worker's part of a backup to a VMA archive, in a file or on standard output. */

static bool
compresses(const Backup *backup)
{
    return strcmp(backup_option(backup->options, "compress"), "0") != 0;
}

static void
choose_paths(Backup *backup, JsonObject *result)
{
    const char *stem = q_json_string(result, "stem", "");
    g_autofree char *path = g_strconcat(stem, compresses(backup) ? ".vma.zst" : ".vma", NULL);
    g_autofree char *partial = g_strconcat(stem, compresses(backup) ? ".vma.dat" : ".dat", NULL);

    json_object_set_string_member(backup->target, "stem", stem);
    json_object_set_string_member(backup->target, "path", path);
    json_object_set_string_member(backup->target, "partial", partial);
}

/* If this node fails, the VM's next node deletes the partial archive. */
static bool
record_partial(Backup *backup, GError **error)
{
    const char *storage = q_json_string(backup->target, "storage", NULL);
    const char *path = q_json_string(backup->target, "partial", NULL);

    if (path == NULL) {
        return true;
    }
    g_autofree char *name = g_path_get_basename(path);
    backup->partial =
        storage != NULL ? g_strdup_printf("%s:backup/%s", storage, name) : g_strdup(path);
    return operation_store(
        &backup->call,
        &(Effect){ EFFECT_ARCHIVE_BEGUN, .volume = backup->partial, .subject = name }, error);
}

/* An entry that outlives its operation is undone. Without quorum it stays, and finds its file
 * renamed or deleted later. */
static void
forget_partial(Backup *backup)
{
    if (backup->partial != NULL) {
        Q_BEST_EFFORT(stored_remove(backup->call.cfs, backup->call.vmid, EFFECT_ARCHIVE_BEGUN,
                                    backup->partial, NULL));
        g_clear_pointer(&backup->partial, g_free);
    }
}

static void
begin_archive(Backup *backup)
{
    const char *path = q_json_string(backup->target, "path", NULL);

    if (!compresses(backup)) {
        json_object_set_int_member(backup->target, "threads", 0);
    }
    if (path != NULL) {
        backup_info(backup->log, "creating vzdump archive '%s'", path);
    } else {
        backup_info(backup->log, "sending the archive to standard output");
    }
}

static void
log_archive(Backup *backup, JsonObject *result)
{
    g_autofree char *size = backup_size_text(backup->result->size_bytes);
    g_autofree char *sha256 = backup_sha256_line(q_json_string(result, "sha256", ""),
                                                 q_json_string(backup->target, "path", "-"));

    backup_info(backup->log, "archive file size: %s", size);
    backup_info(backup->log, "%s", sha256);
}

static void
write_log_file(Backup *backup)
{
    BackupWatch watch = { backup->log, backup->result->failure != NULL ? BACKUP_FINISH_STALL_MS
                                                                       : BACKUP_STALL_MS };
    g_autoptr(GError) error = NULL;

    if (!json_object_has_member(backup->target, "stem")) {
        return;
    }
    json_object_set_string_member(backup->target, "log", backup->log->vm->str);
    g_autoptr(JsonObject) result = backup_helper_call("finish", backup->target, &watch, &error);
    if (result == NULL) {
        backup_warn(backup->log, "cannot write the log file: %s", error->message);
        return;
    }
    forget_partial(backup);
    g_autofree char *file = g_strconcat(q_json_string(backup->target, "stem", ""), ".log", NULL);
    BackupHook hook = backup->hook;
    hook.log_file = file;
    backup_hook_notify(&hook, "log-end");
}

const BackupFormat backup_format_vma = {
    .prepared = choose_paths,
    .locked = record_partial,
    .writing = begin_archive,
    .written = log_archive,
    .copied = forget_partial,
    .end = write_log_file,
};
