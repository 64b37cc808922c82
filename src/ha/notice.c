#include "ha/notice.h"
#include <inttypes.h>
#include "base/sorted.h"
#include "notify/core/ha_notice.h"
#include "sys/clock.h"

static bool
is_recovery(const HaEvent *event)
{
    if (ha_event_kind(event) != HA_EVENT_SERVICE_RECOVERED) {
        return false;
    }
    const char *cause = ha_event_string(event, HA_F_CAUSE);

    return g_strcmp0(cause, "alive") != 0 && g_strcmp0(cause, "moved") != 0;
}

/* Those that this round has recovered from @node, and those that it leaves there. */
static JsonArray *
vms_of(const HaCommit *commit, const char *node)
{
    g_autofree const HaService **services = q_sorted_values(commit->status->services);
    JsonArray *vms = json_array_new();

    for (guint i = 0; i < commit->events->len; i++) {
        const HaEvent *event = commit->events->pdata[i];

        if (is_recovery(event) && g_strcmp0(ha_event_string(event, HA_F_FROM), node) == 0
            && g_strcmp0(ha_event_string(event, HA_F_TO), node) != 0) {
            json_array_add_int_element(vms, ha_sid_vmid(ha_event_string(event, HA_F_SID)));
        }
    }
    for (guint i = 0; services[i] != NULL; i++) {
        if (g_strcmp0(services[i]->node, node) == 0) {
            json_array_add_int_element(vms, ha_sid_vmid(services[i]->sid));
        }
    }
    return vms;
}

static JsonObject *
fence_row(const HaCommit *commit, const HaEvent *event)
{
    const char *node = ha_event_string(event, HA_F_NODE);
    JsonObject *row = json_object_new();

    json_object_set_string_member(row, "node", node);
    json_object_set_boolean_member(
        row, "done", g_strcmp0(ha_event_string(event, HA_F_KIND), "fence-succeeded") == 0);
    json_object_set_array_member(row, "vms", vms_of(commit, node));
    return row;
}

/* @replica: (nullable): the round's latest HA_EVENT_COPY_USED, which precedes its recovery */
static JsonObject *
recovery_row(const HaEvent *event, const HaEvent *replica)
{
    const char *sid = ha_event_string(event, HA_F_SID);
    JsonObject *row = json_object_new();

    json_object_set_int_member(row, "vmid", ha_sid_vmid(sid));
    json_object_set_string_member(row, "from", ha_event_string(event, HA_F_FROM));
    json_object_set_string_member(row, "to", ha_event_string(event, HA_F_TO));
    if (replica != NULL && g_strcmp0(ha_event_string(replica, HA_F_SID), sid) == 0) {
        g_autofree char *text = ha_event_json(replica, 0, "");
        g_autoptr(JsonObject) fields = q_json_parse_object(text, -1, NULL);

        json_object_set_int_member(row, "lost",
                                   fields != NULL ? q_json_int(fields, "seconds", -1) : -1);
        if (ha_event_kind(replica) == HA_EVENT_COPY_IN_SYNC) {
            json_object_set_int_member(row, "in-sync", 1);
        }
    }
    return row;
}

static JsonObject *
node_states(const HaStatus *status)
{
    g_autoptr(GPtrArray) names = q_sorted_keys(status->nodes);
    JsonObject *states = json_object_new();

    for (guint i = 0; i < names->len; i++) {
        json_object_set_string_member(states, names->pdata[i],
                                      ha_node_state_name(ha_status_node(status, names->pdata[i])));
    }
    return states;
}

void
ha_notice_add(CfsTxn *txn, const HaCommit *commit, const char *node)
{
    g_autoptr(JsonObject) notice = json_object_new();
    JsonArray *fences = json_array_new(), *recovered = json_array_new();
    const HaEvent *replica = NULL;

    json_object_set_array_member(notice, "fences", fences);
    json_object_set_array_member(notice, "recovered", recovered);
    for (guint i = 0; commit->events != NULL && i < commit->events->len; i++) {
        const HaEvent *event = commit->events->pdata[i];

        if (ha_event_kind(event) == HA_EVENT_NOTIFICATION) {
            json_array_add_object_element(fences, fence_row(commit, event));
        } else if (ha_event_kind(event) == HA_EVENT_COPY_USED
                   || ha_event_kind(event) == HA_EVENT_COPY_IN_SYNC) {
            replica = event;
        } else if (is_recovery(event)) {
            json_array_add_object_element(recovered, recovery_row(event, replica));
        }
    }
    if (json_array_get_length(fences) + json_array_get_length(recovered) == 0) {
        return;
    }
    json_object_set_int_member(notice, "time-ms", q_clock_wall_ms());
    json_object_set_string_member(notice, "master", node);
    json_object_set_object_member(notice, "nodes", node_states(commit->status));
    g_autofree char *text = q_json_object_text(notice, Q_JSON_COMPACT);
    g_autofree char *path = g_strdup_printf(
        NOTIFY_NOTICE_DIR "/" NOTIFY_NOTICE_PREFIX "%" PRIu64 "-%" PRIu64 "-%" PRIu64,
        commit->generation.epoch, commit->generation.sequence, commit->id);
    cfs_txn_write(txn, path, text);
}
