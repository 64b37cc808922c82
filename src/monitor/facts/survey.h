#pragma once
#include "ha/core/model/env.h"
#include "ha/core/model/timing.h"
#include "monitor/core/finding.h"
#include "monitor/facts/facts.h"
#include "storage/core/storage_cfg.h"

/* One run of checks: what they have found, and the facts that several of them need. */
typedef struct {
    const MonitorCluster *cluster;
    CfsClient *cfs;
    const char *node; /* this one */
    GPtrArray *vms;   /* ViewSample; NULL in a survey for alerts */
    bool uses_ha;     /* of one of @vms */
    /* In a survey for alerts: those that have begun, by key. Otherwise NULL. */
    JsonObject *reported;

    JsonArray *findings;
    GPtrArray *unknown; /* prefixes of the alert keys that could not be checked */
    int tolerated;      /* how many nodes may fail for certain: 0, 1 or 2 */

    struct SurveyCache *cache;
} Survey;

/** survey_new: it borrows all arguments. One of @vms and @reported is NULL. */
Survey *survey_new(const MonitorCluster *cluster, GPtrArray *vms, JsonObject *reported);
void survey_free(Survey *survey);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(Survey, survey_free)

/* Returns: (transfer none): the finding */
#define FOUND(survey, kind, ...) FINDING_ADD((survey)->findings, kind, __VA_ARGS__)

/** survey_unknown: alerts whose key starts with this neither begin nor end */
void survey_unknown(Survey *survey, const char *format, ...) G_GNUC_PRINTF(2, 3);

/** survey_is_reported: whether the alert of @finding has begun */
bool survey_is_reported(const Survey *survey, JsonObject *finding);

/* These are read once, and borrowed. All but the storages are NULL if they cannot be read. */
const HaWorld *survey_world(Survey *survey, const HaTiming **timing); /* from this node's CRM */
JsonObject *survey_admission(Survey *survey);                         /* ha_admission() */
JsonObject *survey_recoveries(Survey *survey);                        /* of the same trials */
const GPtrArray *survey_jobs(Survey *survey);                         /* MonitorJob */
const StorageConfig *survey_storages(Survey *survey);
const GPtrArray *survey_backups(Survey *survey, const char **why_not); /* BackupAge */
