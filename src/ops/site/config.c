#include "ops/site/config.h"
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>
#include "backup/config_archive.h"
#include "backup/jobs.h"
#include "backup/options.h"
#include "backup/restic/config_archives.h"
#include "backup/restic/site.h"
#include "ops/config_backup.h"
#include "storage/storage.h"

typedef struct {
    ResticStore *store;
    ResticCatalog *catalog;
} Vault;

static void
vault_clear(Vault *vault)
{
    restic_catalog_free(vault->catalog);
    restic_store_free(vault->store);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Vault, vault_clear)

static bool
vault_open(Vault *vault, Ops *ops, const char *id, GError **error)
{
    g_autoptr(StorageSet) set =
        ops_cfs(ops, error) != NULL ? storage_set_read(ops->cfs, error) : NULL;
    Storage *storage = set != NULL ? storage_get(set, id, error) : NULL;

    if (storage == NULL) {
        return false;
    }
    if (!restic_is_storage(storage_section(storage))) {
        return q_set_error(error, Q_ERROR_INVALID, "storage '%s' is not of the type restic", id);
    }
    if (!storage_activate(storage, error)) {
        return false;
    }
    vault->store = restic_store_open(storage_section(storage), NULL, error);
    vault->catalog = vault->store != NULL ? restic_catalog_open(vault->store, error) : NULL;
    return vault->catalog != NULL || q_prefix_error(error, "storage '%s': ", id);
}

/* A directory that only root can enter. */
typedef char Scratch;

static void
scratch_remove(Scratch *scratch)
{
    q_dir_remove(scratch);
    g_free(scratch);
}
G_DEFINE_AUTOPTR_CLEANUP_FUNC(Scratch, scratch_remove)

/* ------------------------------------------------------------------ saving */

/* @job: (nullable) */
static bool
save(Ops *ops, const Vault *vault, const char *job, GError **error)
{
    g_autoptr(Scratch) scratch = g_dir_make_tmp("pvecm-backup-XXXXXX", error);
    g_autofree char *path = g_build_filename(scratch, RESTIC_ARCHIVE_FILE, NULL);
    g_autofree char *cluster = restic_site_own_name(ops->cfs);

    if (scratch == NULL || !config_backup_write(ops, path, NULL, error)) {
        return false;
    }
    if (!restic_archives_add(vault->catalog, cluster, job, path, error)) {
        return q_prefix_error(error, "storage '%s': ", vault->store->id);
    }
    ops_log(ops, "Saved the configuration of cluster '%s' in the catalog of storage '%s'.", cluster,
            vault->store->id);
    return true;
}

static bool
open_approving(Vault *vault, Ops *ops, const char *storage, GError **error)
{
    return vault_open(vault, ops, storage, error)
           && restic_store_check_writable(vault->store, error)
           && restic_archives_approve(ops->cfs, vault->catalog, error);
}

bool
site_config_approve(Ops *ops, const char *storage, GError **error)
{
    g_auto(Vault) vault = { 0 };

    return open_approving(&vault, ops, storage, error);
}

bool
site_config_save(Ops *ops, const char *storage, GError **error)
{
    g_auto(Vault) vault = { 0 };

    return open_approving(&vault, ops, storage, error) && save(ops, &vault, NULL, error);
}

static bool
open_approved(Vault *vault, Ops *ops, const char *storage, GError **error)
{
    return vault_open(vault, ops, storage, error)
           && restic_archives_check_approved(vault->catalog, error);
}

/* As for config-dir, a storage's retention does not count: users other than root can change it. */
static bool
read_retention(const QSection *job, StoragePrune *keep, GError **error)
{
    g_autoptr(GHashTable) given = backup_job_options(job);
    g_autoptr(GHashTable) defaults = backup_options_read_defaults(NULL);
    g_autoptr(GHashTable) options = backup_options_merge(given, defaults, NULL);

    return !backup_option_bool(options, "remove")
           || storage_prune_parse(backup_option(options, "prune-backups"), keep, error);
}

static bool
copy_for_job(Ops *ops, const Vault *source, const char *storage, const QSection *job,
             const StoragePrune *keep, GError **error)
{
    g_auto(Vault) target = { 0 };
    g_autofree char *cluster = restic_site_own_name(ops->cfs);
    ResticCopy copy = { .say = ops_say, .data = ops };

    return (open_approved(&target, ops, storage, error)
            && restic_archives_copy(&copy, source->catalog, target.catalog, error)
            && restic_archives_prune(target.catalog, cluster, q_section_id(job), keep, error))
           || q_prefix_error(error, "sync to storage '%s': ", storage);
}

bool
site_config_save_for_job(Ops *ops, const QSection *job, int64_t run_s, GError **error)
{
    const char *storage = q_section_get(job, BACKUP_CONFIG_STORAGE, "");
    const char *target = q_section_get(job, "sync-to", storage);
    g_autofree char *claim = g_strconcat("configuration of job ", q_section_id(job), NULL);
    g_autofree char *cluster = restic_site_own_name(ops->cfs);
    g_autoptr(StorageSet) set = storage_set_read(ops->cfs, error);
    const QSection *section = set != NULL ? storage_set_section(set, storage, error) : NULL;
    g_auto(Vault) vault = { 0 };
    StoragePrune keep = { 0 };
    bool is_ours = false;

    if (section == NULL
        || (storage_section_is_on(section, q_section_get(job, "node", ops->node))
            && !restic_state_claim(ops->cfs, storage, claim, run_s, &is_ours, error))) {
        return false;
    }
    if (!is_ours && q_section_get(job, "node", NULL) == NULL) {
        ops_log(ops, "another node saves the configuration on storage '%s'", storage);
        return true;
    }
    return read_retention(job, &keep, error) && open_approved(&vault, ops, storage, error)
           && save(ops, &vault, q_section_id(job), error)
           && restic_archives_prune(vault.catalog, cluster, q_section_id(job), &keep, error)
           && (strcmp(target, storage) == 0
               || copy_for_job(ops, &vault, target, job, &keep, error));
}

/* ------------------------------------------------------------------ fetching */

static const ResticSnapshot *
choose_archive(const SiteConfigFetch *options, const GPtrArray *archives, GError **error)
{
    const ResticSnapshot *newest = NULL;

    for (guint i = 0; i < archives->len; i++) {
        const ResticSnapshot *archive = archives->pdata[i];
        const char *first = restic_archive_cluster(archives->pdata[0]);

        if (strcmp(first, restic_archive_cluster(archive)) != 0) {
            q_set_error(error, Q_ERROR_INVALID,
                        "storage '%s' has archives of the clusters '%s' and '%s': choose one with "
                        "--cluster",
                        options->storage, first, restic_archive_cluster(archive));
            return NULL;
        }
        newest = archive->time_s <= options->before_s ? archive : newest;
    }
    if (newest == NULL) {
        q_set_error(error, Q_ERROR_NOT_FOUND, "storage '%s' has no archive of the configuration%s",
                    options->storage,
                    archives->len > 0          ? " that is dated early enough (option before)"
                    : options->cluster != NULL ? " of that cluster"
                                               : "");
    }
    return newest;
}

static bool
download(const Vault *vault, const ResticSnapshot *archive, const char *path, GError **error)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

    if (fd < 0) {
        return q_set_error_errno(error, errno, "cannot create '%s'", path);
    }
    bool fetched = restic_archives_fetch(vault->catalog, archive, fd, error);
    close(fd);
    return fetched;
}

/* Writing the archive again checks its content and its new place. */
bool
site_config_fetch(Ops *ops, const SiteConfigFetch *options, GError **error)
{
    g_auto(Vault) vault = { 0 };
    g_autoptr(GPtrArray) archives =
        vault_open(&vault, ops, options->storage, error)
            ? restic_archives_list(vault.catalog, options->cluster, error)
            : NULL;
    const ResticSnapshot *archive =
        archives != NULL ? choose_archive(options, archives, error) : NULL;
    g_autoptr(Scratch) scratch =
        archive != NULL ? g_dir_make_tmp("pvecm-backup-XXXXXX", error) : NULL;

    if (scratch == NULL) {
        return false;
    }
    g_autofree char *path = g_build_filename(scratch, RESTIC_ARCHIVE_FILE, NULL);
    g_autoptr(JsonObject) manifest = NULL;
    g_autoptr(GHashTable) files =
        download(&vault, archive, path, error) ? config_archive_read(path, &manifest, error) : NULL;
    if (files == NULL || !config_archive_write(options->path, files, manifest, error)) {
        return false;
    }
    g_autofree char *time = restic_time_text(archive->time_s);
    ops_log(ops,
            "Wrote the configuration of cluster '%s' from %s to '%s'. It contains the cluster's "
            "keys and passwords: keep it private.",
            restic_archive_cluster(archive), time, options->path);
    return true;
}
