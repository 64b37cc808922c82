#include "base/disk_history.h"
#include <string.h>
#include "base/json_fields.h"

struct DiskHistory {
    int64_t serial;
    int64_t horizon;
    GPtrArray *events; /* DiskEvent, oldest first */
};

constexpr int UNKNOWN_KIND = DISK_EVENT_SNAPSHOT_DELETED + 1;

static const char *const kind_names[UNKNOWN_KIND + 1] = {
    [DISK_EVENT_VM_DESTROYED] = "destroyed",   [DISK_EVENT_VM_CREATED] = "created",
    [DISK_EVENT_VOLUME_REPLACED] = "replaced", [DISK_EVENT_VOLUME_RESIZED] = "resized",
    [DISK_EVENT_ROLLBACK] = "rollback",        [DISK_EVENT_SNAPSHOT_DELETED] = "snapshot-deleted",
};

static const QJsonField event_fields[] = {
    Q_JSON_FIELD(DiskEvent, kind, "kind", Q_FIELD_ENUM, .words = kind_names, .absent = UNKNOWN_KIND,
                 .is_required = true),
    Q_JSON_FIELD(DiskEvent, serial, "serial", Q_FIELD_INT, .is_required = true),
    Q_JSON_FIELD(DiskEvent, subject, "subject", Q_FIELD_TEXT, .is_required = true),
    Q_JSON_FIELD(DiskEvent, node, "node", Q_FIELD_TEXT, .is_required = true),
    { 0 },
};

static void
event_free(gpointer event)
{
    q_json_fields_free(event_fields, event);
}

static const QJsonField fields[] = {
    Q_JSON_FIELD(DiskHistory, serial, "serial", Q_FIELD_INT, .is_required = true),
    Q_JSON_FIELD(DiskHistory, horizon, "horizon", Q_FIELD_INT, .is_required = true),
    Q_JSON_FIELD(DiskHistory, events, "events", Q_FIELD_RECORDS,
                 Q_JSON_NESTED(DiskEvent, event_fields, event_free)),
    { 0 },
};

DiskHistory *
disk_history_parse(const char *text, GError **error)
{
    g_autoptr(JsonObject) object =
        text != NULL && *text != '\0' ? q_json_parse_object(text, -1, error) : json_object_new();

    if (object == NULL) {
        return NULL;
    }
    DiskHistory *history = q_json_fields_new(fields, object, sizeof *history);

    /* Kinds that this version does not know are skipped. */
    for (guint i = history->events->len; i-- > 0;) {
        if ((int)((const DiskEvent *)history->events->pdata[i])->kind == UNKNOWN_KIND) {
            g_ptr_array_remove_index(history->events, i);
        }
    }
    return history;
}

char *
disk_history_text(const DiskHistory *history)
{
    return q_json_fields_text(fields, history);
}

void
disk_history_free(DiskHistory *history)
{
    q_json_fields_free(fields, history);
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
    const DiskEvent event = { kind, history->serial, g_strdup(name), g_strdup(node) };
    g_ptr_array_add(history->events, g_memdup2(&event, sizeof event));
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
