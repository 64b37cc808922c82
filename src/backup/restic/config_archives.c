#include "backup/restic/config_archives.h"
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>
#include "storage/backup.h"
#include "storage/config/backup_cluster.h"
#include "storage/restic/backups.h"
#include "storage/restic/command.h"
#include "storage/restic/shared_lock.h"
#include "sys/clock.h"

#define APPROVED "approved-key"
#define ADDED "added-key"

enum { STALL_MS = 120000 };

const char *
restic_archive_cluster(const ResticSnapshot *archive)
{
    return q_json_string(archive->json, "hostname", "");
}

GPtrArray *
restic_archives_list(const ResticCatalog *catalog, const char *cluster, GError **error)
{
    GPtrArray *archives = restic_repository_snapshots(catalog->repository, error);

    for (guint i = archives != NULL ? archives->len : 0; i > 0; i--) {
        const ResticSnapshot *snapshot = archives->pdata[i - 1];

        if (!restic_snapshot_has_tag(snapshot, RESTIC_ARCHIVE_TAG)
            || (cluster != NULL && strcmp(cluster, restic_archive_cluster(snapshot)) != 0)) {
            g_ptr_array_remove_index(archives, i - 1);
        }
    }
    return archives;
}

/* Our lock shows at once whether the storage can be written; restic would retry for minutes. */
bool
restic_archives_add(const ResticCatalog *catalog, const char *cluster, const char *job,
                    const char *path, GError **error)
{
    g_autofree char *id = storage_backup_cluster(NULL, error);
    g_autoptr(ResticLock) lock = id != NULL ? restic_catalog_lock(catalog, error) : NULL;
    g_autofree char *escaped = job != NULL ? g_uri_escape_string(job, NULL, FALSE) : NULL;
    g_autofree char *tags = g_strconcat("--tag=" RESTIC_ARCHIVE_TAG "," RESTIC_TAG_CLUSTER "=", id,
                                        job != NULL ? "," RESTIC_TAG_JOB "=" : NULL, escaped, NULL);
    g_autofree char *host = g_strconcat("--host=", cluster, NULL);
    const char *const words[] = {
        "backup", "--stdin", "--stdin-filename", RESTIC_ARCHIVE_FILE, host, tags, NULL
    };

    if (lock == NULL) {
        return false;
    }
    QRunOptions options = { .input_fd = open(path, O_RDONLY | O_CLOEXEC), .stall_ms = STALL_MS };
    if (options.input_fd < 0) {
        return q_set_error_errno(error, errno, "cannot open '%s'", path);
    }
    bool added =
        restic_command_run(catalog->repository->store, RESTIC_CATALOG, words, &options, error);
    close(options.input_fd);
    return added;
}

bool
restic_archives_prune(const ResticCatalog *catalog, const char *cluster, const char *job,
                      const StoragePrune *prune, GError **error)
{
    if (catalog->repository->store->append_only) {
        return true;
    }
    g_autofree char *id = storage_backup_cluster(NULL, error);
    g_autoptr(ResticLock) lock = id != NULL ? restic_catalog_lock(catalog, error) : NULL;
    g_autoptr(GPtrArray) archives =
        lock != NULL ? restic_archives_list(catalog, cluster, error) : NULL;
    if (archives == NULL) {
        return false;
    }
    for (guint i = archives->len; i > 0; i--) {
        ResticSnapshot *archive = archives->pdata[i - 1];
        g_autofree char *writer = restic_snapshot_tag(archive, RESTIC_TAG_JOB);
        StorageOwner owner = restic_snapshot_owner(archive);

        if (g_strcmp0(writer, job) != 0 || storage_owner_is_foreign(&owner, id)) {
            g_ptr_array_remove_index(archives, i - 1);
        } else { /* those of 0.5.0 record the job and the cluster's name, which has to do */
            restic_snapshot_set_tag(archive, RESTIC_TAG_CLUSTER, id);
        }
    }
    g_autoptr(GPtrArray) expired = restic_snapshots_expired(prune, archives, q_clock_wall_s());
    bool ok = true;
    for (guint i = 0; ok && i < expired->len; i++) {
        ok = restic_repository_remove(catalog->repository, "snapshots",
                                      &((ResticSnapshot *)expired->pdata[i])->id, error);
    }
    return ok;
}

bool
restic_archives_fetch(const ResticCatalog *catalog, const ResticSnapshot *archive, int fd,
                      GError **error)
{
    ResticIdText id = restic_id_text(&archive->id);
    const char *const words[] = {
        "dump", "--no-lock", "--quiet", id.text, RESTIC_ARCHIVE_FILE, NULL
    };

    return restic_command_run(catalog->repository->store, RESTIC_CATALOG, words,
                              &(QRunOptions){ .output_fd = fd, .stall_ms = STALL_MS }, error);
}

static bool
has_copy(const GPtrArray *copies, const ResticSnapshot *archive)
{
    for (guint i = 0; i < copies->len; i++) {
        if (restic_id_equal(&((ResticSnapshot *)copies->pdata[i])->tree, &archive->tree)) {
            return true;
        }
    }
    return false;
}

static bool
copy_archive(const ResticCopy *options, const ResticCatalog *source, const ResticCatalog *target,
             ResticSnapshot *archive, GError **error)
{
    g_autoptr(ResticLock) lock = restic_catalog_lock(target, error);
    g_autoptr(GPtrArray) one = g_ptr_array_new();
    g_autofree char *line = g_strdup_printf("copying the configuration of cluster '%s'",
                                            restic_archive_cluster(archive));

    g_ptr_array_add(one, archive);
    options->say(line, options->data);
    return lock != NULL && restic_copy(options, source->repository, target->repository, one, error);
}

bool
restic_archives_copy(const ResticCopy *options, const ResticCatalog *source,
                     const ResticCatalog *target, GError **error)
{
    g_autoptr(GPtrArray) archives = restic_archives_list(source, NULL, error);
    g_autoptr(GPtrArray) copies =
        archives != NULL ? restic_archives_list(target, NULL, error) : NULL;
    g_autoptr(GHashTable) clusters = g_hash_table_new(g_str_hash, g_str_equal);
    bool ok = copies != NULL;

    for (guint i = ok ? archives->len : 0; ok && i > 0; i--) {
        ResticSnapshot *archive = archives->pdata[i - 1];
        const char *cluster = restic_archive_cluster(archive);

        if (g_hash_table_add(clusters, (char *)cluster) && !has_copy(copies, archive)) {
            ok = copy_archive(options, source, target, archive, error);
        }
    }
    return ok;
}

ResticIdText
restic_archives_key_digest(const ResticCatalog *catalog)
{
    ResticId digest = restic_id_of(&catalog->repository->key, sizeof catalog->repository->key);

    return restic_id_text(&digest);
}

bool
restic_archives_approve(CfsClient *cfs, const ResticCatalog *catalog, GError **error)
{
    return restic_state_store(cfs, catalog->repository->store->id, APPROVED,
                              q_json_node_string(restic_archives_key_digest(catalog).text), error);
}

bool
restic_archives_check_approved(const ResticCatalog *catalog, GError **error)
{
    const char *storage = catalog->repository->store->id;
    g_autoptr(JsonObject) state = restic_state_read(storage, error);

    return state != NULL
           && (strcmp(q_json_string(state, APPROVED, ""), restic_archives_key_digest(catalog).text)
                   == 0
               || q_set_error(error, Q_ERROR_DENIED,
                              "root has not approved this repository for the cluster's keys; if "
                              "you trust it, run once: pvecm backup --storage %s",
                              storage));
}

bool
restic_archives_record_added(CfsClient *cfs, const char *storage, const ResticIdText *digest,
                             GError **error)
{
    return restic_state_store(cfs, storage, ADDED, q_json_node_string(digest->text), error);
}

bool
restic_archives_check_known(const ResticCatalog *catalog, GError **error)
{
    g_autoptr(JsonObject) state = restic_state_read(catalog->repository->store->id, NULL);

    return (state != NULL
            && strcmp(q_json_string(state, ADDED, ""), restic_archives_key_digest(catalog).text)
                   == 0)
           || restic_archives_check_approved(catalog, error);
}
