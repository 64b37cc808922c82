#include "guest/core/restore_lock.h"
#include "ha/core/insight/admission.h"
#include "ha/core/insight/admission_statements.h"
#include "monitor/checks/table.h"
#include "monitor/facts/domains.h"
#include "sys/clock.h"
#include "view/samples.h"

constexpr int REUSE_FACTOR = 30; /* times as long as an admission check took */
constexpr int REUSE_MAX_MS = 60 * 1000;

static bool
is_being_restored(const Survey *survey, int64_t vmid)
{
    for (guint i = 0; vmid != 0 && i < survey->vms->len; i++) {
        const ViewSample *vm = survey->vms->pdata[i];

        if (vm->vmid == vmid) {
            return g_strcmp0(vm->lock, GUEST_LOCK_LIVE_RESTORE) == 0;
        }
    }
    return false;
}

static void
add_predictions(Survey *survey, JsonArray *findings)
{
    for (guint i = 0; i < json_array_get_length(findings); i++) {
        JsonObject *finding = json_array_get_object_element(findings, i);

        if (is_being_restored(survey, q_json_int(finding, "vmid", 0))) {
            json_object_set_int_member(finding, "planned", 1);
        }
        /* A disarmed HA is one finding, and not one more for each domain. */
        if (!json_object_has_member(finding, "domain")
            || !g_str_equal(q_json_string(finding, "cause", ""), "disarmed")) {
            json_array_add_object_element(survey->findings, json_object_ref(finding));
        }
    }
}

void
check_recovery(Survey *survey)
{
    bool has_peers = survey->cluster->nodes->len > 1;
    JsonObject *admission = has_peers || survey->uses_ha ? survey_admission(survey) : nullptr;

    if (admission == nullptr && (has_peers || survey->uses_ha)) {
        FOUND(survey, survey->uses_ha ? FINDING_NO_CRM : FINDING_NO_PLAN, .node = survey->node,
              .daemon = "quorate-crmd");
    }
    /* The lack of quorum is another finding. */
    if (admission != nullptr && has_peers && q_json_bool(admission, "quorate", true)) {
        g_autoptr(JsonArray) findings = ha_admission_statements(admission, "one");

        add_predictions(survey, findings);
        survey->tolerated = ha_admission_promises(admission);
    }
}

void
check_domains(Survey *survey)
{
    const HaTiming *timing = nullptr;

    if (survey->cluster->cluster == nullptr || !monitor_has_domains(survey->cluster)) {
        return;
    }
    const HaWorld *world = survey_world(survey, &timing);
    if (world == nullptr) {
        FOUND(survey, FINDING_DOMAINS_UNKNOWN, .node = survey->node, .daemon = "quorate-crmd");
        return;
    }
    g_autoptr(JsonObject) result = monitor_domains(survey->cfs, world, timing);
    JsonArray *rows = q_json_array(result, "domains");
    for (guint i = 0; i < json_array_get_length(rows); i++) {
        add_predictions(survey, q_json_array(json_array_get_object_element(rows, i), "findings"));
    }
    add_predictions(survey, q_json_array(result, "findings"));
}

/* (transfer none). With thousands of VMs the trials take seconds, so their result is reused. */
static JsonObject *
recent_admission(Survey *survey)
{
    static JsonObject *admission;
    static int64_t valid_until_ms;
    int64_t began_ms = q_clock_mono_ms();

    if (admission == nullptr || began_ms >= valid_until_ms) {
        g_clear_pointer(&admission, json_object_unref);
        admission = json_object_ref(survey_admission(survey));
        valid_until_ms =
            began_ms + MIN((q_clock_mono_ms() - began_ms) * REUSE_FACTOR, REUSE_MAX_MS);
    }
    return admission;
}

/* One alert for all findings of check_recovery(). It also publishes MONITOR_TOLERANCE_KEY. */
void
check_redundancy(Survey *survey)
{
    const HaTiming *timing = nullptr;

    if (survey->cluster->cluster == nullptr) {
        return;
    }
    const HaWorld *world = survey_world(survey, &timing);
    if (world == nullptr || world->error != nullptr || !world->quorate) {
        survey_unknown(survey, "redundancy");
        return;
    }
    JsonObject *admission = recent_admission(survey);
    int failures = ha_admission_tolerates(admission, true);
    g_autofree char *status = g_strdup_printf("{\"failures\":%d,\"time\":%" G_GINT64_FORMAT "}",
                                              failures, survey->cluster->now_s);
    cfs_status_set(survey->cfs, MONITOR_TOLERANCE_KEY, status, nullptr); /* else it is left out */
    if (failures > 0 || g_hash_table_size(world->status->services) == 0) {
        return;
    }
    if (json_array_get_length(q_json_array(q_json_object(admission, "one"), "losses")) == 0
        && json_array_get_length(q_json_array(admission, "doubts")) > 0
        && world->status->disarm_mode == nullptr) {
        survey_unknown(survey, "redundancy"); /* as during a rolling upgrade */
    } else {
        FOUND(survey, FINDING_NO_REDUNDANCY,
              .explanation = q_json_string(admission, "summary", ""));
    }
}
