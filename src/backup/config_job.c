#include "backup/config_job.h"
#include <errno.h>
#include <mntent.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "backup/job_fault.h"
#include "backup/jobs.h"
#include "backup/options.h"
#include "backup/report.h"
#include "base/network_fs.h"
#include "cfs/client/queries.h"
#include "storage/core/prune.h"
#include "storage/core/storage_cfg.h"
#include "storage/core/type.h"
#include "sys/clock.h"

#define TIME_GLOB "????_??_?\?-??_??_??"

enum { PARTIAL_STALE_S = 24 * 3600, RECORD_TRIES = 20 };

static StorageConfig *
read_storages(CfsClient *cfs, GError **error)
{
    g_autofree char *text = cfs_read_or_empty(cfs, "storage.cfg", NULL, error);

    return text != NULL ? storage_config_parse(text) : NULL;
}

static bool
is_within(const char *path, const char *parent)
{
    g_autofree char *inner = g_canonicalize_filename(path, "/");
    g_autofree char *outer = g_canonicalize_filename(parent, "/");

    return g_str_has_prefix(inner, outer) && strchr("/", inner[strlen(outer)]) != NULL;
}

bool
config_job_check_directory(CfsClient *cfs, const char *directory, GError **error)
{
    g_autoptr(StorageConfig) storages = read_storages(cfs, error);

    if (storages == NULL) {
        return false;
    }
    if (directory[0] != '/') {
        return q_set_error(error, Q_ERROR_INVALID, "'%s' is not an absolute path", directory);
    }
    /* The mount of a removed storage stays there. */
    bool is_mounted = is_within(directory, "/mnt/pve");
    g_autoptr(GPtrArray) ids = storage_config_ids(storages);
    for (guint i = 0; i < ids->len && !is_mounted; i++) {
        const QSection *storage = storage_config_find(storages, ids->pdata[i], NULL);

        is_mounted = storage_type_find(q_section_type(storage))->client == STORAGE_CLIENT_MOUNT
                     && is_within(directory, q_section_get(storage, "path", "/mnt/pve"));
    }
    return !is_mounted
           || q_set_error(error, Q_ERROR_INVALID,
                          "'%s' is on the mount point of a storage, whose administrators could "
                          "redirect the cluster's keys; use a mount of /etc/fstab",
                          directory);
}

/* Returns: (transfer full) (nullable): the source of the last network mount in the file @table
 * that contains @directory */
static char *
network_source(const char *table, const char *directory)
{
    FILE *file = setmntent(table, "re");
    char *source = NULL;

    if (file == NULL) {
        return NULL;
    }
    for (const struct mntent *entry; (entry = getmntent(file)) != NULL;) {
        if (q_network_fs_of(entry->mnt_type) != Q_NETWORK_FS_NONE
            && is_within(directory, entry->mnt_dir)) {
            g_free(source);
            source = g_canonicalize_filename(entry->mnt_fsname, "/");
        }
    }
    endmntent(file);
    return source;
}

bool
config_job_check_mount(const char *directory, const char *mounts, const char *fstab, GError **error)
{
    g_autofree char *mounted = network_source(mounts, directory);
    g_autofree char *intended = network_source(fstab, directory);

    return g_strcmp0(mounted, intended) == 0
           || q_set_error(error, Q_ERROR_INVALID,
                          "the network share of '%s' is not mounted as %s lists it", directory,
                          fstab);
}

/* storage/core/volume_id.c lets no volume have such a name. */
static char *
name_prefix(CfsClient *cfs, const QSection *job)
{
    const char *cluster = cfs_client_cluster(cfs);
    g_autofree char *prefix =
        g_strdup_printf("pvecm-backup-%s-%s-", *cluster != '\0' ? cluster : cfs_client_node(cfs),
                        q_section_id(job));

    return g_uri_escape_string(prefix, NULL, FALSE);
}

char *
config_job_path(CfsClient *cfs, const QSection *job, int64_t run_s, GError **error)
{
    const char *given = q_section_get(job, BACKUP_CONFIG_DIR, "");

    if (!config_job_check_directory(cfs, given, error)) {
        return NULL;
    }
    g_autofree char *directory = realpath(given, NULL);
    if (directory == NULL) {
        q_set_error_errno(error, errno, "directory '%s'", given);
        return NULL;
    }
    g_ptr_array_unref(q_dir_names(directory, "")); /* triggers an automount */
    g_autoptr(GDateTime) run = g_date_time_new_from_unix_local(run_s);
    g_autofree char *time = g_date_time_format(run, "%Y_%m_%d-%H_%M_%S");
    g_autofree char *prefix = name_prefix(cfs, job);
    return config_job_check_directory(cfs, directory, error)
                   && config_job_check_mount(directory, "/proc/self/mounts", "/etc/fstab", error)
               ? g_strdup_printf("%s/%s%s.tar", directory, prefix, time)
               : NULL;
}

/* Leaves out the storage's retention, which users other than root can change. */
static GHashTable *
options_of(const QSection *job)
{
    g_autoptr(GHashTable) given = backup_job_options(job);
    g_autoptr(GHashTable) defaults = backup_options_read_defaults(NULL);
    g_autofree char *fault = backup_job_fault(job);

    if (fault != NULL || backup_job_doubted_retention(job) != 0) {
        backup_options_set(given, "remove", "0");
    }
    return backup_options_merge(given, defaults, NULL);
}

static void
remove_stale_partials(const char *directory, const char *archives)
{
    g_autofree char *pattern = g_strconcat(archives, ".partial-*", NULL);
    g_autoptr(GPtrArray) names = q_dir_names(directory, pattern);

    for (guint i = 0; i < names->len; i++) {
        g_autofree char *path = g_build_filename(directory, names->pdata[i], NULL);
        struct stat info;

        if (stat(path, &info) == 0 && q_clock_wall_s() - info.st_mtime > PARTIAL_STALE_S) {
            unlink(path);
        }
    }
}

bool
config_job_prune(CfsClient *cfs, const QSection *job, const char *newest, GError **error)
{
    g_autoptr(GHashTable) options = options_of(job);
    g_autofree char *directory = g_path_get_dirname(newest), *prefix = name_prefix(cfs, job);
    g_autofree char *pattern = g_strconcat(prefix, TIME_GLOB ".tar", NULL);
    g_autoptr(GPtrArray) names = q_dir_names(directory, pattern);
    g_autoptr(GPtrArray) backups = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(GDateTime) now = g_date_time_new_from_unix_local(q_clock_wall_s());
    StoragePrune keep;

    if (!storage_prune_parse(backup_option(options, "prune-backups"), &keep, error)) {
        return false;
    }
    remove_stale_partials(directory, pattern);
    for (guint i = 0; backup_option_bool(options, "remove") && i < names->len; i++) {
        StorageBackup *backup = g_new(StorageBackup, 1);

        *backup = (StorageBackup){ .volid = names->pdata[i], .guest = "config" };
        g_strlcpy(backup->made, backup->volid + strlen(prefix), sizeof backup->made);
        g_ptr_array_add(backups, backup);
    }
    storage_prune(&keep, backups, now);
    for (guint i = 0; i < backups->len; i++) {
        const StorageBackup *backup = backups->pdata[i];
        g_autofree char *path = g_build_filename(directory, backup->volid, NULL);

        if (strcmp(backup->mark, "remove") == 0 && strcmp(path, newest) != 0 && unlink(path) != 0
            && errno != ENOENT) {
            return q_set_error_errno(error, errno, "cannot prune '%s'", path);
        }
    }
    return true;
}

void
config_job_report(CfsClient *cfs, const QSection *job, int64_t run_s, const char *cause)
{
    g_autoptr(GHashTable) options = options_of(job);
    g_autofree char *text = g_strdup_printf("node '%s' cannot back up the configuration: %s",
                                            cfs_client_node(cfs), cause);

    backup_report_failure(q_section_id(job), options, text);
    for (int try = 0; try < RECORD_TRIES; try++) {
        uint64_t version;
        g_autoptr(BackupJobState) state =
            backup_job_state_read(cfs, q_section_id(job), &version, NULL);

        if (state == NULL || state->run_s != run_s) {
            return;
        }
        backup_job_state_fail_step(state, BACKUP_STEP_CONFIGURATION);
        backup_job_state_fail_run(state, text);
        if (backup_job_state_write(cfs, q_section_id(job), state, version, NULL)) {
            return;
        }
    }
}
