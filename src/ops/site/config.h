#pragma once
#include "base/section_config.h"
#include "ops/ops.h"

/* The archive of `pvecm backup` in the catalog of a restic storage, and its way back. All of this
 * is for root alone: see backup/restic/config_archives.h. */

/** site_config_save: also approves @storage for jobs. */
bool site_config_save(Ops *ops, const char *storage, GError **error);

/** site_config_approve: lets jobs write the archive to @storage. */
bool site_config_approve(Ops *ops, const char *storage, GError **error);

/** site_config_save_for_job: for the run at @run_s, unless another node does it. Applies the job's
 *  retention, and copies the archive to the job's `sync-to`. */
bool site_config_save_for_job(Ops *ops, const QSection *job, int64_t run_s, GError **error);

typedef struct {
    const char *storage, *path;
    const char *cluster; /* (nullable) if the storage has the archives of only one */
    int64_t before_s;    /* later archives are ignored */
} SiteConfigFetch;

/** site_config_fetch: writes the newest archive to a file that only root can read. */
bool site_config_fetch(Ops *ops, const SiteConfigFetch *options, GError **error);
