#include "ha/core/model/readiness.h"
#include "base/json.h"

enum { DELAY_MAX_MS = 600000 };

static bool
is_stale(const HaReport *report)
{
    return report->age_ms > HA_READY_STALE_MS;
}

/* (transfer full): an empty object if the report is missing or unreadable */
static JsonObject *
parse(const HaReport *report)
{
    JsonObject *object = report->text != NULL ? q_json_parse_object(report->text, -1, NULL) : NULL;

    return object != NULL ? object : json_object_new();
}

/* (transfer full) (nullable) */
static char *
daemon_fault(const char *daemon, const HaReport *report)
{
    g_autoptr(JsonObject) object = parse(report);
    const char *fault = q_json_string(object, "fault", NULL);

    if (report->text == NULL)
        return g_strdup_printf("%s is not running", daemon);
    if (fault != NULL)
        return g_strdup(fault);
    return is_stale(report) ? g_strdup_printf("%s does not respond", daemon) : NULL;
}

/* (nullable) */
static const char *
unknown_facts(const HaReports *reports, JsonObject *cfsd, JsonObject *lrm)
{
    if (reports->statistics.text == NULL || reports->statistics.age_ms > HA_STATISTICS_STALE_MS)
        return "quorate-schedd does not report its storages, devices and replicas";
    if (q_json_int(cfsd, "witness_ms", 0) < 0 && !json_object_has_member(cfsd, "witness_fault"))
        return "the witness has not responded yet";
    return q_json_string(cfsd, "unknown", q_json_string(lrm, "unknown", NULL));
}

HaReadiness
ha_readiness_judge(const HaReports *reports)
{
    if (reports->cfsd.text == NULL || reports->cfsd.age_ms < 0)
        return (HaReadiness){ .unknown = g_strdup(
                                  "its daemons do not report their state: they are starting") };
    g_autoptr(JsonObject) cfsd = parse(&reports->cfsd);
    g_autoptr(JsonObject) lrm = parse(&reports->lrm);

    /* The other daemons can do nothing without it, and their reports pass through it. */
    if (is_stale(&reports->cfsd)) {
        const char *hangs = "quorate-cfsd does not respond";
        return (HaReadiness){ .lrm_fault = g_strdup(hangs),
                              .crm_fault = g_strdup(hangs),
                              .vote_fault = g_strdup(hangs) };
    }
    const char *witness_fault = q_json_string(cfsd, "witness_fault", NULL);
    return (HaReadiness){
        .lrm_fault = daemon_fault("quorate-lrmd", &reports->lrm),
        .crm_fault = daemon_fault("quorate-crmd", &reports->crm),
        .vote_fault = daemon_fault("quorate-cfsd", &reports->cfsd),
        .witness_fault = g_strdup(witness_fault),
        .unknown = g_strdup(unknown_facts(reports, cfsd, lrm)),
        .witness_works = witness_fault == NULL && json_object_has_member(cfsd, "witness_ms"),
        .commit_ms = (int)CLAMP(q_json_int(cfsd, "commit_ms", 0), 0, DELAY_MAX_MS),
        .witness_ms = (int)CLAMP(q_json_int(cfsd, "witness_ms", 0), 0, DELAY_MAX_MS),
    };
}

HaReadiness
ha_readiness_copy(const HaReadiness *readiness)
{
    HaReadiness copy = *readiness;

    copy.lrm_fault = g_strdup(copy.lrm_fault);
    copy.crm_fault = g_strdup(copy.crm_fault);
    copy.vote_fault = g_strdup(copy.vote_fault);
    copy.witness_fault = g_strdup(copy.witness_fault);
    copy.unknown = g_strdup(copy.unknown);
    return copy;
}

void
ha_readiness_clear(HaReadiness *readiness)
{
    g_free(readiness->lrm_fault);
    g_free(readiness->crm_fault);
    g_free(readiness->vote_fault);
    g_free(readiness->witness_fault);
    g_free(readiness->unknown);
    *readiness = (HaReadiness){ 0 };
}
