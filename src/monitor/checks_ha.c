#include "monitor/checks.h"
#include <inttypes.h>
#include <string.h>
#include "base/sorted.h"
#include "cfs/client/datacenter.h"
#include "ha/core/insight/admission.h"
#include "ha/core/insight/explain.h"
#include "ha/core/insight/waits.h"
#include "ha/crm_socket.h"
#include "notify/store.h"
#include "sys/clock.h"

enum {
    HELD_MS = 1000,       /* seen twice: the CRM passes through `recovery` when it places a group */
    POWER_MS = 30 * 1000, /* a fence device has had its time */
    REDUNDANCY_MS = 5 * 60 * 1000,
    REUSE_FACTOR = 30, /* times as long as an admission check took */
    REUSE_MAX_MS = 60 * 1000,
    EXPLAINED_MAX = 20, /* each explanation costs a trial placement */
};

/* The CRM's snapshot, fetched when the first explanation needs it. */
typedef struct {
    const MonitorCluster *cluster;
    HaWorld *world;
    HaTiming timing;
    int count;
} Explainer;

static void
append_rows(GString *body, JsonArray *rows, const char *prefix, const char *member)
{
    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonObject *row = member != NULL ? json_array_get_object_element(rows, i) : NULL;
        const char *node = row != NULL ? q_json_string(row, "node", NULL) : NULL;

        g_string_append_printf(
            body, "  %s%s%s%s\n", prefix, node != NULL ? node : "", node != NULL ? ": " : "",
            row != NULL ? q_json_string(row, member, "") : json_array_get_string_element(rows, i));
    }
}

static void
append_explanation(GString *body, Explainer *explainer, const HaService *service)
{
    const HaExplainFacts facts = { .node = cfs_client_node(explainer->cluster->cfs) };

    if (explainer->count++ == 0) {
        explainer->world = crm_world_ask(&explainer->timing, NULL);
    }
    g_autoptr(JsonObject) answer =
        explainer->world != NULL && explainer->count <= EXPLAINED_MAX
            ? ha_explain(explainer->world, &explainer->timing, service->sid, &facts, NULL)
            : NULL;
    if (answer != NULL) {
        g_string_append_c(body, '\n');
        append_rows(body, q_json_array(answer, "why"), "", NULL);
        append_rows(body, q_json_array(answer, "waits"), "waiting for ", "what");
        g_autofree char *advice = json_object_has_member(answer, "wait")
                                      ? ha_wait_advice(q_json_object(answer, "wait"))
                                      : NULL;
        if (advice != NULL) {
            g_string_append_printf(body, "  %s\n", advice);
        }
        append_rows(body,
                    service->state == HA_STATE_RECOVERY ? q_json_array(answer, "nodes") : NULL, "",
                    "text");
    }
    g_string_append_printf(body, "\nFor the current state, run: ha-manager explain %s\n",
                           service->sid);
}

static void
add_service(NotifyFindings *findings, Explainer *explainer, const HaService *service, int delay_ms)
{
    bool is_error = service->state == HA_STATE_ERROR;
    g_autofree char *vmid = g_strdup_printf("%u", ha_sid_vmid(service->sid));
    g_autofree char *key = g_strdup_printf("ha/%s/%s", is_error ? "error" : "held", vmid);
    g_autofree char *title = g_strdup_printf(
        is_error ? "VM %s is in HA state error" : "The recovery of VM %s is blocked", vmid);
    g_autofree char *end = g_strdup_printf(is_error ? "VM %s has left HA state error"
                                                    : "The recovery of VM %s is no longer blocked",
                                           vmid);
    g_autoptr(GString) body = g_string_new(NULL);

    if (is_error) {
        g_string_append_printf(body,
                               "HA has given up VM %s on node '%s'. Fix the cause, then run:\n"
                               "  ha-manager recover %s\n",
                               vmid, service->node, service->sid);
    } else {
        g_string_append_printf(body, "HA cannot recover VM %s from node '%s'.\n", vmid,
                               service->node);
    }
    /* A resource can stay in error for days; the CRM is asked only until that is reported. */
    if (explainer->cluster->reported != NULL
        && !json_object_has_member(explainer->cluster->reported, key)) {
        append_explanation(body, explainer, service);
    }
    NotifyEvent *event = notify_event_new(is_error ? "ha-error" : "ha-held", service->node,
                                          NOTIFY_ERROR, title, body->str);
    notify_event_set_field(event, "vmid", vmid);
    notify_findings_add(findings, key, delay_ms, 0, event, end);
}

static bool
needs_power_off(CfsClient *cfs)
{
    g_autofree char *fencing = datacenter_get(cfs, "fencing");

    return g_strcmp0(fencing, "hardware") == 0;
}

static bool
runs_on_lost_node(const HaStatus *status, const HaService *service)
{
    return ha_status_node(status, service->node) == HA_NODE_UNKNOWN
           && (service->state == HA_STATE_STARTED || service->state == HA_STATE_MIGRATE
               || service->state == HA_STATE_RELOCATE);
}

bool
monitor_check_ha(const MonitorCluster *cluster, NotifyFindings *findings)
{
    g_autofree char *text = notify_store_read(cluster->cfs, "ha/manager_status", NULL, NULL);
    bool awaits_power =
        text != NULL && strstr(text, "\"unknown\"") != NULL && needs_power_off(cluster->cfs);

    /* With thousands of resources, parsing is what costs; it is rarely needed. */
    if (text == NULL
        || (!awaits_power && strstr(text, "\"error\"") == NULL
            && strstr(text, "\"recovery\"") == NULL)) {
        return text != NULL;
    }
    g_autoptr(HaStatus) status = ha_status_parse(text, NULL);
    if (status == NULL) {
        return false;
    }
    g_autofree const HaService **services = q_sorted_values(status->services);
    Explainer explainer = { .cluster = cluster };
    for (guint i = 0; services[i] != NULL; i++) {
        if (services[i]->state == HA_STATE_ERROR || services[i]->state == HA_STATE_RECOVERY) {
            add_service(findings, &explainer, services[i],
                        services[i]->state == HA_STATE_ERROR ? 0 : HELD_MS);
        } else if (awaits_power && runs_on_lost_node(status, services[i])) {
            add_service(findings, &explainer, services[i], POWER_MS);
        }
    }
    g_clear_pointer(&explainer.world, ha_world_free);
    return true;
}

/* (transfer full). With thousands of VMs the trials take seconds, so their result is reused. */
static JsonObject *
recent_admission(const HaWorld *world, const HaTiming *timing)
{
    static JsonObject *admission;
    static int64_t valid_until_ms;
    int64_t began_ms = q_clock_mono_ms();

    if (admission == NULL || began_ms >= valid_until_ms) {
        g_clear_pointer(&admission, json_object_unref);
        admission = ha_admission(world, timing);
        valid_until_ms =
            began_ms + MIN((q_clock_mono_ms() - began_ms) * REUSE_FACTOR, REUSE_MAX_MS);
    }
    return json_object_ref(admission);
}

bool
monitor_check_redundancy(const MonitorCluster *cluster, NotifyFindings *findings)
{
    HaTiming timing;

    if (cluster->cluster == NULL) {
        return true;
    }
    g_autoptr(HaWorld) world = crm_world_ask(&timing, NULL);
    if (world == NULL || world->error != NULL || !world->quorate) {
        return false;
    }
    g_autoptr(JsonObject) admission = recent_admission(world, &timing);
    int failures = ha_admission_tolerates(admission, true);
    g_autofree char *status =
        g_strdup_printf("{\"failures\":%d,\"time\":%" PRId64 "}", failures, cluster->now_s);
    cfs_status_set(cluster->cfs, MONITOR_TOLERANCE_KEY, status, NULL); /* else it is left out */
    if (failures > 0 || g_hash_table_size(world->status->services) == 0) {
        return true;
    }
    if (json_array_get_length(q_json_array(q_json_object(admission, "one"), "losses")) == 0
        && json_array_get_length(q_json_array(admission, "doubts")) > 0
        && world->status->disarm_mode == NULL) {
        return false; /* not known, as during a rolling upgrade: neither raised nor cleared */
    }
    g_autofree char *body =
        g_strdup_printf("For 5 minutes, HA has been unable to absorb the loss of one node:\n"
                        "  %s\n\nFor details, run: pvesh get /cluster/safety\n",
                        q_json_string(admission, "summary", ""));
    notify_findings_add(findings, "redundancy", REDUNDANCY_MS, 0,
                        notify_event_new("redundancy", cfs_client_node(cluster->cfs),
                                         NOTIFY_WARNING,
                                         "The cluster cannot absorb the loss of one node", body),
                        "The cluster can absorb the loss of one node again");
    return true;
}
