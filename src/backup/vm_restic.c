#include <unistd.h>
#include "backup/core/progress.h"
#include "backup/options.h"
#include "backup/vm_priv.h"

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
copy_member(JsonObject *result, const char *name, JsonNode *value, gpointer request)
{
    json_object_set_member(request, name, json_node_copy(value));
}

static void
pass_on(Backup *backup, JsonObject *result)
{
    json_object_foreach_member(result, copy_member, backup->target);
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

    pass_on(backup, result);
    backup_info(backup->log, "the backup has %s of data; uploaded %s", data, size);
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
    if (backup->result->path == NULL && json_object_has_member(backup->target, "repository")) {
        unlock_repository(backup);
    }
}

const BackupFormat backup_format_restic = {
    .describe = describe_repository,
    .prepared = pass_on,
    .writing = log_repository,
    .written = finish_upload,
    .end = clean_up,
};
