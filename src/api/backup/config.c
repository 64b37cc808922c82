#include "api/backup/config.h"
#include "api/backup/backup_priv.h"
#include "api/storage/site.h"
#include "backup/config_archive.h"
#include "backup/config_job.h"
#include "backup/core/arrivals.h"
#include "backup/jobs.h"
#include "ops/config_backup.h"
#include "ops/site/config.h"
#include "sys/clock.h"

typedef struct {
    char *file, *node, *id, *storage, *cluster, *before;
    int64_t time;
} ConfigArgs;

static const ApiParam backup_params[] = {
    API_PARAM(ConfigArgs, file, API_STRING, .optional = true, .min_length = 1,
              .doc = "The tar archive to create or replace."),
    API_PARAM(ConfigArgs, storage, API_STORAGE, .optional = true,
              .doc = "Save the archive in the catalog of this restic storage."),
    { 0 },
};

static JsonNode *
backup_run(ApiCall *call, const void *data, GError **error)
{
    const ConfigArgs *args = data;

    if (args->file == NULL && args->storage == NULL) {
        api_blame(error, "file", "property is missing: give a file, or --storage");
        return NULL;
    }
    return (args->file == NULL || config_backup(api_ops(call), args->file, error))
                   && (args->storage == NULL
                       || site_config_save(api_ops(call), args->storage, error))
               ? q_json_node_null()
               : NULL;
}

const ApiMethod api_pvecm_backup = {
    .name = "pvecm_backup",
    .doc = "Save /etc/pve and each node's network and host settings in an archive that only root "
           "can read. 'pvecm import' restores from it.",
    .params = backup_params,
    .access = "root",
    .talks = true,
    .run = backup_run,
};

static const ApiParam fetch_params[] = {
    API_PARAM(ConfigArgs, storage, API_STORAGE, .doc = "Storage of the type restic."),
    API_PARAM(ConfigArgs, file, API_STRING, .min_length = 1,
              .doc = "The tar archive to create or replace."),
    API_PARAM(ConfigArgs, cluster, API_STRING, .optional = true, .min_length = 1,
              .doc = "The cluster, if the storage has archives of several."),
    API_PARAM(ConfigArgs, before, API_TEXT, .optional = true, .max_length = 64,
              .check = api_site_check_time, .doc = "Ignore archives from after this time."),
    { 0 },
};

static JsonNode *
fetch_run(ApiCall *call, const void *data, GError **error)
{
    const ConfigArgs *args = data;
    SiteConfigFetch options = { args->storage, args->file, args->cluster,
                                args->before != NULL ? api_site_time(args->before)
                                                     : q_clock_wall_s() + ARRIVALS_SKEW_S };

    return site_config_fetch(api_ops(call), &options, error) ? q_json_node_null() : NULL;
}

const ApiMethod api_pvecm_fetch_backup = {
    .name = "pvecm_fetch_backup",
    .doc = "Get the newest archive of 'pvecm backup' from a restic storage.",
    .params = fetch_params,
    .access = "root",
    .talks = true,
    .run = fetch_run,
};

#define PARAM_NODE API_PARAM(ConfigArgs, node, API_NODE, .doc = "Node name.")
#define PARAM_JOB API_PARAM(ConfigArgs, id, API_STRING, .doc = "The backup job.")

static JsonNode *
host_files_run(ApiCall *call, const void *data, GError **error)
{
    return q_json_node_object(config_host_files());
}

const ApiMethod api_node_host_files = {
    .verb = API_GET,
    .path = "/nodes/{node}/host-files",
    .doc = "The node's network and host settings for 'pvecm backup': each file's content in "
           "base64, by its path.",
    .params = (const ApiParam[]){ PARAM_NODE, { 0 } },
    .returns = API_OBJECT,
    .access = "root",
    .on_node = "node",
    .as_root = true,
    .run = host_files_run,
};

static JsonNode *
job_run(ApiCall *call, const void *data, GError **error)
{
    const ConfigArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(QSectionConfig) jobs = cfs != NULL ? backup_jobs_read(cfs, error) : NULL;
    const QSection *job = jobs != NULL ? backup_jobs_find(jobs, args->id, error) : NULL;

    if (job != NULL && !backup_job_saves_config(job)) {
        q_set_error(error, Q_ERROR_INVALID, "backup job '%s' has no " BACKUP_CONFIG_DIR, args->id);
        return NULL;
    }
    return job != NULL
                   && config_backup_for_job(api_ops(call), job,
                                            args->time != 0 ? args->time : q_clock_wall_s(), error)
               ? q_json_node_null()
               : NULL;
}

const ApiMethod api_backup_config_now = {
    .verb = API_POST,
    .path = "/nodes/{node}/config-backup",
    .doc = "Write the archive of the cluster's configuration to a backup job's config-dir and "
           "config-storage now.",
    .params = (const ApiParam[]){ PARAM_NODE, PARAM_JOB, { 0 } },
    .returns = API_UPID,
    .task = CONFIG_JOB_TASK,
    .access = "root",
    .on_node = "node",
    .as_root = true,
    .run = job_run,
};

static const ApiParam scheduled_params[] = {
    PARAM_JOB,
    API_PARAM(ConfigArgs, time, API_INTEGER, .doc = "Start of the run."),
    { 0 },
};

const ApiMethod api_backup_config_scheduled = {
    .name = CONFIG_JOB_METHOD,
    .doc = "Write the archive of the configuration for a run of a job; started by quorate-schedd.",
    .params = scheduled_params,
    .returns = API_UPID,
    .task = CONFIG_JOB_TASK,
    .access = "root",
    .as_root = true,
    .run = job_run,
};
