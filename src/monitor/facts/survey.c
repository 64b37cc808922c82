#include "monitor/facts/survey.h"
#include "backup/ages.h"
#include "ha/core/insight/admission.h"
#include "ha/crm_socket.h"
#include "monitor/core/sentence.h"
#include "storage/node/deadline.h"
#include "view/samples.h"

constexpr int CRM_WAIT_MS = 3000;

/* The thread that asks may outlive the survey. */
typedef struct {
    HaWorld *world;
    HaTiming timing;
} Snapshot;

struct SurveyCache {
    bool has_asked;
    Snapshot *snapshot;
    JsonObject *admission, *recoveries;
    GPtrArray *jobs, *backups;
    GError *backups_error;
    StorageConfig *storages;
};

static void
snapshot_take(gpointer data)
{
    Snapshot *snapshot = data;

    snapshot->world = crm_world_ask(&snapshot->timing, nullptr);
}

static void
snapshot_free(gpointer data)
{
    g_clear_pointer(&((Snapshot *)data)->world, ha_world_free);
    g_free(data);
}

Survey *
survey_new(const MonitorCluster *cluster, GPtrArray *vms, JsonObject *reported)
{
    Survey *survey = g_new(Survey, 1);

    *survey = (Survey){ .cluster = cluster,
                        .cfs = cluster->cfs,
                        .node = cfs_client_node(cluster->cfs),
                        .vms = vms,
                        .reported = reported,
                        .findings = json_array_new(),
                        .unknown = g_ptr_array_new_with_free_func(g_free),
                        .cache = g_new0(struct SurveyCache, 1) };
    for (guint i = 0; vms != nullptr && i < vms->len; i++) {
        survey->uses_ha |= ((const ViewSample *)vms->pdata[i])->ha_state != nullptr;
    }
    return survey;
}

void
survey_free(Survey *survey)
{
    struct SurveyCache *cache = survey->cache;

    g_clear_pointer(&cache->snapshot, snapshot_free);
    g_clear_pointer(&cache->admission, json_object_unref);
    g_clear_pointer(&cache->recoveries, json_object_unref);
    g_clear_pointer(&cache->jobs, g_ptr_array_unref);
    g_clear_pointer(&cache->backups, g_ptr_array_unref);
    g_clear_pointer(&cache->storages, storage_config_free);
    g_clear_error(&cache->backups_error);
    g_free(cache);
    json_array_unref(survey->findings);
    g_ptr_array_unref(survey->unknown);
    g_free(survey);
}

void
survey_unknown(Survey *survey, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    g_ptr_array_add(survey->unknown, g_strdup_vprintf(format, args));
    va_end(args);
}

bool
survey_is_reported(const Survey *survey, JsonObject *finding)
{
    g_autofree char *key = sentence_make(finding_row_of(finding)->alert.key, finding);

    return key != nullptr && survey->reported != nullptr
           && json_object_has_member(survey->reported, key);
}

const HaWorld *
survey_world(Survey *survey, const HaTiming **timing)
{
    struct SurveyCache *cache = survey->cache;

    if (!cache->has_asked) {
        Snapshot *snapshot = g_new0(Snapshot, 1);

        cache->has_asked = true;
        if (storage_within(CRM_WAIT_MS, snapshot_take, snapshot, snapshot_free)) {
            cache->snapshot = snapshot;
        }
    }
    if (cache->snapshot == nullptr) {
        return nullptr;
    }
    *timing = &cache->snapshot->timing;
    return cache->snapshot->world;
}

JsonObject *
survey_admission(Survey *survey)
{
    const HaTiming *timing = nullptr;
    const HaWorld *world = survey_world(survey, &timing);

    if (world != nullptr && survey->cache->admission == nullptr) {
        survey->cache->recoveries = json_object_new();
        survey->cache->admission = ha_admission_with(world, timing, survey->cache->recoveries);
    }
    return survey->cache->admission;
}

JsonObject *
survey_recoveries(Survey *survey)
{
    survey_admission(survey);
    return survey->cache->recoveries;
}

const GPtrArray *
survey_jobs(Survey *survey)
{
    return survey->cache->jobs = survey->cache->jobs ?: monitor_jobs(survey->cluster, nullptr);
}

const StorageConfig *
survey_storages(Survey *survey)
{
    if (survey->cache->storages == nullptr) {
        g_autofree char *text = cfs_read(survey->cfs, "storage.cfg", nullptr, nullptr, nullptr);

        survey->cache->storages = storage_config_parse(text);
    }
    return survey->cache->storages;
}

const GPtrArray *
survey_backups(Survey *survey, const char **why_not)
{
    struct SurveyCache *cache = survey->cache;

    if (cache->backups == nullptr && cache->backups_error == nullptr) {
        cache->backups = backup_ages(survey->cfs, &cache->backups_error);
    }
    if (why_not != nullptr && cache->backups_error != nullptr) {
        *why_not = cache->backups_error->message;
    }
    return cache->backups;
}
