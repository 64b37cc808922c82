#include <string.h>
#include "base/sorted.h"
#include "cfs/client/datacenter.h"
#include "ha/core/insight/explain.h"
#include "ha/core/insight/waits.h"
#include "ha/core/insight/world_view.h"
#include "ha/core/model/order.h"
#include "monitor/checks/table.h"
#include "monitor/core/sentence.h"
#include "notify/store.h"
#include "view/samples.h"

/* Each explanation costs a placement. */
enum { WAITS_MAX = 200, EXPLANATIONS_MAX = 20 };

static bool
waits_for(JsonObject *wait, HaWaitReason reason)
{
    return wait != nullptr
           && g_str_equal(q_json_string(wait, "reason", ""), ha_wait_row(reason)->id);
}

/* A start or a failover that is under way is no finding, and the lack of quorum is another one. */
static bool
is_passing(JsonObject *wait)
{
    static const HaWaitReason passing[] = { HA_WAIT_QUORUM, HA_WAIT_MASTER_LEASE, HA_WAIT_CRM,
                                            HA_WAIT_LRM,    HA_WAIT_FENCE,        HA_WAIT_ORDER };

    for (size_t i = 0; i < G_N_ELEMENTS(passing); i++) {
        if (waits_for(wait, passing[i])) {
            return true;
        }
    }
    return wait == nullptr;
}

static bool
runs_on_lost_node(const HaStatus *status, const HaService *service)
{
    return ha_status_node(status, service->node) == HA_NODE_UNKNOWN
           && (service->state == HA_STATE_STARTED || service->state == HA_STATE_MIGRATE
               || service->state == HA_STATE_RELOCATE);
}

/* @wait: (nullable). Returns: FINDING_KINDS if there is nothing to report */
static FindingKind
kind_of(const HaService *service, JsonObject *wait, bool awaits_power)
{
    if (service->state == HA_STATE_ERROR || service->state == HA_STATE_RECOVERY) {
        return service->state == HA_STATE_ERROR ? FINDING_HA_ERROR : FINDING_HA_HELD;
    }
    if (awaits_power || is_passing(wait)) {
        return awaits_power ? FINDING_HA_HELD_FOR_POWER : FINDING_KINDS;
    }
    if (!q_json_bool(wait, "automatic", true)) {
        return FINDING_HA_HELD_FOR_COMMAND;
    }
    if (service->state == HA_STATE_FREEZE && waits_for(wait, HA_WAIT_LRM_STOPPED)) {
        return FINDING_HA_FROZEN;
    }
    return service->running && service->maintenance_node != nullptr ? FINDING_HA_NOT_LEFT
                                                                    : FINDING_HA_WAITING;
}

static JsonObject *
add_service(Survey *survey, FindingKind kind, const HaService *service, JsonObject *wait)
{
    Finding finding = { kind, .vmid = ha_sid_vmid(service->sid), .node = service->node };
    g_autofree char *advice = wait != nullptr ? ha_wait_advice(wait) : nullptr;
    const char *lead_in = nullptr;

    if (wait != nullptr && kind != FINDING_HA_ERROR) {
        finding.cause = q_json_string(wait, "reason", nullptr);
        finding.reason = q_json_string(wait, "text", nullptr);
        finding.remedy = advice;
        /* Each failover of the master has a few seconds without one, and needs no command. */
        if (!waits_for(wait, HA_WAIT_NO_MASTER)) {
            finding.command = q_json_string(wait, "command", nullptr);
            finding.run_on = q_json_string(wait, "run-on", nullptr);
            lead_in = q_json_string(wait, "remedy", nullptr);
        }
    }
    JsonObject *added = finding_append(survey->findings, &finding);
    q_json_set_optional(added, "lead-in", lead_in);
    return added;
}

static void
append_rows(GString *lines, JsonArray *rows, const char *template)
{
    for (guint i = 0; rows != nullptr && i < json_array_get_length(rows); i++) {
        g_autofree char *line =
            template != nullptr ? sentence_make(template, json_array_get_object_element(rows, i))
                                : g_strdup(q_json_string_at(rows, i));

        g_string_append_printf(lines, "  %s\n", line ?: "");
    }
}

/* Replaces the last finding, that of @service, by one with its wait and an explanation. */
static void
explain(Survey *survey, FindingKind kind, const HaService *service)
{
    const HaTiming *timing = nullptr;
    const HaWorld *world = survey_world(survey, &timing);
    g_autoptr(JsonObject) answer =
        world != nullptr ? ha_explain(world, timing, service->sid,
                                      &(HaExplainFacts){ .node = survey->node }, nullptr)
                         : nullptr;
    g_autoptr(GString) lines = g_string_new(nullptr);

    if (answer == nullptr) {
        return;
    }
    json_array_remove_element(survey->findings, json_array_get_length(survey->findings) - 1);
    JsonObject *finding = add_service(survey, kind, service, q_json_object(answer, "wait"));
    append_rows(lines, q_json_array(answer, "why"), nullptr);
    append_rows(lines, q_json_array(answer, "waits"), "waiting for [{node}: ]{what}");
    if (service->state == HA_STATE_RECOVERY) {
        append_rows(lines, q_json_array(answer, "nodes"), "[{node}: ]{text}");
    }
    json_object_set_string_member(finding, "explanation", lines->str);
}

/* @view: (nullable): only the states are known without it */
static void
check_states(Survey *survey, const HaStatus *status, HaView *view, bool needs_power_off)
{
    const HaExplainFacts facts = { .node = survey->node };
    g_autofree const HaService **services = q_sorted_values(status->services);
    int count = 0;

    for (const HaService **service = services; *service != nullptr; service++) {
        g_autoptr(JsonObject) wait = view != nullptr && count < WAITS_MAX
                                         ? ha_explain_wait(view, (*service)->sid, &facts)
                                         : nullptr;
        FindingKind kind =
            kind_of(*service, wait, needs_power_off && runs_on_lost_node(status, *service));

        count += wait != nullptr;
        if (kind == FINDING_KINDS) {
            continue;
        }
        JsonObject *finding = add_service(survey, kind, *service, wait);
        /* A resource can stay in error for days; the CRM is asked only until that is reported. */
        if (survey->reported != nullptr && !survey_is_reported(survey, finding)
            && count++ < EXPLANATIONS_MAX) {
            explain(survey, kind, *service);
        }
    }
}

void
check_ha_states(Survey *survey)
{
    const HaTiming *timing = nullptr;
    const HaWorld *world = survey->uses_ha ? survey_world(survey, &timing) : nullptr;
    g_autofree char *text = notify_store_read(survey->cfs, "ha/manager_status", nullptr, nullptr);
    g_autofree char *fencing = text != nullptr && strstr(text, "\"unknown\"") != nullptr
                                   ? datacenter_get(survey->cfs, "fencing")
                                   : nullptr;
    bool needs_power_off = g_strcmp0(fencing, "hardware") == 0;

    if (world != nullptr && world->error == nullptr) {
        g_autoptr(HaView) view = ha_view_new(world, timing, survey->node);

        check_states(survey, world->status, view, needs_power_off);
        return;
    }
    /* With thousands of resources, parsing is what costs; it is rarely needed. */
    if (text != nullptr && !needs_power_off && strstr(text, "\"error\"") == nullptr
        && strstr(text, "\"recovery\"") == nullptr) {
        return;
    }
    g_autoptr(HaStatus) status = text != nullptr ? ha_status_parse(text, nullptr) : nullptr;
    if (status != nullptr) {
        check_states(survey, status, nullptr, needs_power_off);
    } else {
        survey_unknown(survey, "ha/");
    }
}

/* HA ignores the failed checks of a guest that has no agent (ha/health.c). */
void
check_ha_probes(Survey *survey)
{
    const HaTiming *timing = nullptr;
    const HaWorld *world = survey->uses_ha ? survey_world(survey, &timing) : nullptr;

    for (guint i = 0; world && !world->error && world->quorate && i < survey->vms->len; i++) {
        const ViewSample *vm = survey->vms->pdata[i];
        g_autofree char *sid = g_strdup_printf("vm:%u", vm->vmid);
        const HaConfig *config = ha_world_config(world, sid);
        const HaProbe *probe = config != nullptr ? config->probe : nullptr;

        if (probe != nullptr && probe->type == HA_PROBE_AGENT && config->state == HA_REQUEST_STARTED
            && g_str_equal(vm->status, "running") && vm->halt == nullptr && vm->lock == nullptr
            && vm->values[VIEW_UPTIME] > probe->grace_s + probe->interval_s + probe->timeout_s
            && !ha_order_is_up(world, config)) {
            FOUND(survey, FINDING_HA_PROBE, .vmid = vm->vmid);
        }
    }
}
