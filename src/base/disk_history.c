#include "base/disk_history.h"
#include <string.h>
#include "base/json.h"

struct DiskHistory {
    int64_t serial;
    int64_t horizon;
    GPtrArray *events; /* DiskEvent, oldest first */
};

static const char *const kind_names[] = {
    [DISK_EVENT_VM_DESTROYED] = "destroyed",   [DISK_EVENT_VM_CREATED] = "created",
    [DISK_EVENT_VOLUME_REPLACED] = "replaced", [DISK_EVENT_VOLUME_RESIZED] = "resized",
    [DISK_EVENT_ROLLBACK] = "rollback",        [DISK_EVENT_SNAPSHOT_DELETED] = "snapshot-deleted",
};

static void
event_free(gpointer data)
{
    DiskEvent *event = data;

    g_free(event->subject);
    g_free(event->node);
    g_free(event);
}

static void
append_event(DiskHistory *history, DiskEventKind kind, int64_t serial, const char *subject,
             const char *node)
{
    DiskEvent *event = g_new(DiskEvent, 1);

    *event = (DiskEvent){ kind, serial, g_strdup(subject), g_strdup(node) };
    g_ptr_array_add(history->events, event);
}

/* Kinds that this version does not know are skipped. */
static void
read_event(DiskHistory *history, JsonNode *node)
{
    JsonObject *row = JSON_NODE_HOLDS_OBJECT(node) ? json_node_get_object(node) : NULL;

    for (size_t kind = 0; row != NULL && kind < G_N_ELEMENTS(kind_names); kind++) {
        if (strcmp(kind_names[kind], q_json_string(row, "kind", "")) == 0) {
            append_event(history, (DiskEventKind)kind, q_json_int(row, "serial", 0),
                         q_json_string(row, "subject", ""), q_json_string(row, "node", ""));
        }
    }
}

DiskHistory *
disk_history_parse(const char *text, GError **error)
{
    g_autoptr(JsonObject) object =
        text != NULL && *text != '\0' ? q_json_parse_object(text, -1, error) : json_object_new();

    if (object == NULL) {
        return NULL;
    }
    DiskHistory *history = g_new0(DiskHistory, 1);
    JsonArray *rows = q_json_array(object, "events");

    history->serial = q_json_int(object, "serial", 0);
    history->horizon = q_json_int(object, "horizon", 0);
    history->events = g_ptr_array_new_with_free_func(event_free);
    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        read_event(history, json_array_get_element(rows, i));
    }
    return history;
}

char *
disk_history_text(const DiskHistory *history)
{
    g_autoptr(JsonObject) object = json_object_new();
    JsonArray *rows = json_array_new();

    for (guint i = 0; i < history->events->len; i++) {
        const DiskEvent *event = history->events->pdata[i];
        JsonObject *row = json_object_new();

        json_object_set_string_member(row, "kind", kind_names[event->kind]);
        json_object_set_int_member(row, "serial", event->serial);
        json_object_set_string_member(row, "subject", event->subject);
        json_object_set_string_member(row, "node", event->node);
        json_array_add_object_element(rows, row);
    }
    json_object_set_int_member(object, "serial", history->serial);
    json_object_set_int_member(object, "horizon", history->horizon);
    json_object_set_array_member(object, "events", rows);
    return q_json_object_text(object, Q_JSON_COMPACT);
}

void
disk_history_free(DiskHistory *history)
{
    if (history != NULL) {
        g_ptr_array_unref(history->events);
        g_free(history);
    }
}

int64_t
disk_history_serial(const DiskHistory *history)
{
    return history->serial;
}

int64_t
disk_history_horizon(const DiskHistory *history)
{
    return history->horizon;
}

void
disk_history_advance(DiskHistory *history, int64_t now_ms)
{
    history->serial = MAX(history->serial + 1, now_ms);
}

static bool
is_of_vm(DiskEventKind kind)
{
    return kind == DISK_EVENT_VM_DESTROYED || kind == DISK_EVENT_VM_CREATED;
}

static void
drop_oldest(DiskHistory *history)
{
    for (guint i = 0; i < history->events->len; i++) {
        const DiskEvent *event = history->events->pdata[i];

        if (is_of_vm(event->kind)) {
            continue;
        }
        if (event->kind == DISK_EVENT_VOLUME_REPLACED) {
            history->horizon = event->serial;
        }
        g_ptr_array_remove_index(history->events, i);
        return;
    }
}

void
disk_history_add(DiskHistory *history, DiskEventKind kind, const char *subject, const char *node,
                 int64_t now_ms)
{
    const char *name = subject != NULL ? subject : "";

    for (guint i = history->events->len; i-- > 0;) {
        const DiskEvent *old = history->events->pdata[i];

        if ((old->kind == kind && strcmp(old->subject, name) == 0)
            || (is_of_vm(kind) && !is_of_vm(old->kind))) {
            g_ptr_array_remove_index(history->events, i);
        }
    }
    disk_history_advance(history, now_ms);
    append_event(history, kind, history->serial, name, node);
    if (history->events->len > DISK_HISTORY_EVENTS_MAX) {
        drop_oldest(history);
    }
}

const DiskEvent *
disk_history_find(const DiskHistory *history, DiskEventKind kind, const char *subject)
{
    for (guint i = history->events->len; i-- > 0;) {
        const DiskEvent *event = history->events->pdata[i];

        if (event->kind == kind && (subject == NULL || strcmp(event->subject, subject) == 0)) {
            return event;
        }
    }
    return NULL;
}
