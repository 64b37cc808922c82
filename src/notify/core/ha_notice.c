#include "notify/core/ha_notice.h"
#include <inttypes.h>
#include <string.h>

#define FENCED_TITLE "Successfully fenced node "

enum { ID_DIGITS = 32 };

bool
notify_event_is_completed_fence(const NotifyEvent *event)
{
    return g_strcmp0(notify_event_field(event, "type"), "fencing") == 0
           && g_str_has_prefix(event->title, FENCED_TITLE);
}

static void
append_nodes(GString *body, JsonObject *notice)
{
    JsonObject *nodes = q_json_object(notice, "nodes");
    g_autoptr(GList) names =
        nodes != NULL ? g_list_sort(json_object_get_members(nodes), (GCompareFunc)strcmp) : NULL;

    g_string_append(body, "\nState of the nodes:\n");
    for (GList *name = names; name != NULL; name = name->next) {
        bool is_master = strcmp(name->data, q_json_string(notice, "master", "")) == 0;

        g_string_append_printf(body, "  %s: %s%s\n", (char *)name->data,
                               q_json_string(nodes, name->data, "unknown"),
                               is_master ? " (HA master)" : "");
    }
}

static NotifyEvent *
fence_event(JsonObject *notice, JsonObject *fence)
{
    const char *node = q_json_string(fence, "node", "");
    bool done = q_json_bool(fence, "done", false);
    JsonArray *vms = q_json_array(fence, "vms");
    g_autofree char *title =
        g_strdup_printf(done ? FENCED_TITLE "'%s'" : "Trying to fence node '%s'", node);
    g_autoptr(GString) body = g_string_new(NULL);

    g_string_append_printf(body,
                           done ? "Node '%s' is fenced. HA now recovers its VMs.\n"
                                : "Node '%s' has failed. HA recovers its VMs once it is fenced.\n",
                           node);
    append_nodes(body, notice);
    if (vms != NULL && json_array_get_length(vms) > 0) {
        g_string_append_printf(body, "\nHA resources on node '%s':\n", node);
    }
    for (guint i = 0; vms != NULL && i < json_array_get_length(vms); i++) {
        int64_t vmid = json_node_get_int(json_array_get_element(vms, i));

        g_string_append_printf(body, "  VM %" PRId64 " (vm:%" PRId64 ")\n", vmid, vmid);
    }
    return notify_event_new("fencing", node, NOTIFY_ERROR, title, body->str);
}

static NotifyEvent *
recovery_event(JsonObject *notice, JsonObject *recovery)
{
    g_autofree char *vmid = g_strdup_printf("%" PRId64, q_json_int(recovery, "vmid", 0));
    const char *to = q_json_string(recovery, "to", "");
    g_autofree char *title = g_strdup_printf("VM %s was recovered on node '%s'", vmid, to);
    g_autoptr(GString) body = g_string_new(NULL);

    g_string_append_printf(body, "HA has recovered VM %s from node '%s' to node '%s'.\n", vmid,
                           q_json_string(recovery, "from", ""), to);
    if (q_json_bool(recovery, "in-sync", false)) {
        g_string_append(body, "Its replica was in sync: no write is lost.\n");
    } else if (q_json_int(recovery, "lost", -1) >= 0) {
        g_string_append_printf(
            body, "It uses a replica of its disks: up to %" PRId64 " seconds of writes are lost.\n",
            q_json_int(recovery, "lost", 0));
    }
    NotifyEvent *event = notify_event_new("ha-recovered", to, NOTIFY_WARNING, title, body->str);
    notify_event_set_field(event, "vmid", vmid);
    return event;
}

static void
add_events(GPtrArray *events, JsonObject *notice, const char *list,
           NotifyEvent *(*event_of)(JsonObject *notice, JsonObject *row))
{
    JsonArray *rows = q_json_array(notice, list);

    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonNode *row = json_array_get_element(rows, i);

        if (JSON_NODE_HOLDS_OBJECT(row)) {
            g_ptr_array_add(events, event_of(notice, json_node_get_object(row)));
        }
    }
}

GPtrArray *
notify_notice_events(const char *name, const char *text)
{
    g_autoptr(JsonObject) notice = q_json_parse_object(text, -1, NULL);
    GPtrArray *events = notify_events_new();

    if (notice == NULL) {
        return events;
    }
    add_events(events, notice, "fences", fence_event);
    add_events(events, notice, "recovered", recovery_event);
    for (guint i = 0; i < events->len; i++) {
        NotifyEvent *event = events->pdata[i];

        /* The time keeps the IDs of two clusters apart. */
        event->time_ms = q_json_int(notice, "time-ms", 0);
        g_autofree char *seed = g_strdup_printf("%s %" PRId64 " %u", name, event->time_ms, i);
        event->id = g_compute_checksum_for_string(G_CHECKSUM_SHA256, seed, -1);
        event->id[ID_DIGITS] = '\0';
    }
    return events;
}
