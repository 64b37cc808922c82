#include <string.h>
#include "base/property_string.h"
#include "storage/node/command.h"
#include "storage/zfs/zfspool_priv.h"
#include "storage/zfs/zvol.h"
#include "sys/paths.h"

/*
 * First transfers (stage.h). OpenZFS keeps what an interrupted `zfs receive -s` has written, and
 * the property receive_resume_token tells `zfs send -t` where to continue. zfs-fuse has neither.
 */

#define FIRST_DIR Q_STATE_DIR "/zfs-receive"
#define TOKEN_PROPERTY "receive_resume_token"

static char *
stage_of(const QSection *section, const char *name)
{
    g_autofree char *volume = zfs_dataset(section, name);

    return g_strconcat(zfs_pool(section), "/" ZFS_STAGE_ROOM "/next-", strrchr(volume, '/') + 1,
                       NULL);
}

static bool
can_resume(const QSection *section)
{
    const char *dataset = zfs_pool(section);
    g_autofree char *pool = g_strndup(dataset, strcspn(dataset, "/")), *state = NULL;

    return zvol_pool_is_imported(dataset)
           && storage_command(&state, NULL, "zpool", "get", "-H", "-o", "value",
                              "feature@extensible_dataset", pool, NULL)
           && q_is_word_of("enabled active", g_strchomp(state));
}

/* Returns: (transfer full): "" if @dataset has no unfinished stream */
static char *
read_token(const char *dataset)
{
    g_autofree char *token =
        zvol_pool_is_imported(dataset) ? zfs_get_one(dataset, TOKEN_PROPERTY, NULL) : NULL;

    return g_strdup(token != NULL && strcmp(token, "-") != 0 ? token : "");
}

bool
zfs_first_abort(const char *dataset, GError **error)
{
    g_autofree char *token = read_token(dataset);

    return *token == '\0' || zfs_insist("receive", "-A", dataset, error);
}

static bool
list_stage(const QSection *section, const char *stage, bool *exists, GPtrArray *snapshots,
           GError **error)
{
    g_autoptr(GHashTable) found =
        zfs_get_existing(section, (const char *[]){ stage, NULL }, "type", error);

    *exists = found != NULL && g_hash_table_contains(found, stage);
    return found != NULL && (!*exists || zfs_list_snapshots(stage, snapshots, error));
}

bool
zfs_first_snapshots(const QSection *section, const char *name, GPtrArray *found, char **token,
                    GError **error)
{
    g_autofree char *stage = stage_of(section, name);
    bool exists = false;

    if (!list_stage(section, stage, &exists, found, error)) {
        return false;
    }
    if (can_resume(section)) {
        *token = exists ? read_token(stage) : g_strdup("");
    }
    return true;
}

char *
zfs_first_file(const QSection *section, const char *name, GError **error)
{
    g_autofree char *volume = zfs_dataset(section, name);

    if (zvol_pool_is_imported(volume)) {
        return g_strconcat(FIRST_DIR "/", g_strdelimit(volume, "/", '%'), "@first", NULL);
    }
    g_autofree char *root = zfs_mount_point(section);
    return g_strconcat(root, "/.", strrchr(volume, '/') + 1, ".first", NULL);
}

/* Other tools' snapshots of the stage are of no use to them, but they may be held. Those that have
 * the content of @base do not disturb a receive without -F.
 * @force: (out): whether -F can be used, with which a snapshot during the stream does no harm */
static bool
return_to_base(const char *stage, const GPtrArray *snapshots, const char *base, bool *force,
               GError **error)
{
    const StorageSnapshot *newest =
        snapshots->len > 0 ? snapshots->pdata[snapshots->len - 1] : NULL;
    g_autofree char *what = g_strconcat(stage, "@", base, NULL);

    if (!zfs_first_abort(stage, error)) {
        return false;
    }
    *force =
        (newest != NULL && strcmp(newest->name, base) == 0) || ZFS(NULL, "rollback", "-r", what);
    return true;
}

bool
zfs_first_receive(const QSection *section, const char *name, const StorageStream *stream, int fd,
                  GError **error)
{
    g_autofree char *stage = stage_of(section, name);
    g_autofree char *what = g_strconcat(stage, "@", stream->snapshot, NULL);
    g_autoptr(GPtrArray) snapshots = storage_snapshots_new();
    bool exists = false, force = stream->base != NULL;

    if (!stream->is_rest && stream->base == NULL && !zfs_stage.begin(section, name, NULL, error)) {
        return false;
    }
    if (!stream->is_rest && stream->base != NULL) {
        if (!list_stage(section, stage, &exists, snapshots, error)) {
            return false;
        }
        storage_snapshots_sort(snapshots);
        if (!return_to_base(stage, snapshots, stream->base, &force, error)
            || !zfs_free_snapshot_name(what, error)) {
            return false;
        }
    }
    bool creates_zvol = stream->base == NULL && !zfs_is_file(section, name);
    const char *const argv[] = { "zfs",
                                 "receive",
                                 can_resume(section) ? "-s" : "",
                                 force ? "-F" : "",
                                 creates_zvol ? "-o" : "",
                                 creates_zvol ? ZFS_NO_PARTITIONS : "",
                                 stage,
                                 NULL };
    return zfs_run(argv, &(QRunOptions){ .input_fd = fd }, error)
           && zfs_check_arrived(stage, stream->snapshot, error);
}

bool
zfs_send_rest(const char *token, int fd, GError **error)
{
    if (!q_matches("[0-9]+(-[0-9a-f]+){3}", token)) {
        return q_set_error(error, Q_ERROR_INVALID, "the target's resume token is malformed");
    }
    return zfs_run((const char *[]){ "zfs", "send", "-t", token, NULL },
                   &(QRunOptions){ .output_fd = fd }, error);
}
