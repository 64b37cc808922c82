#include "notify/core/event.h"
#include <string.h>
#include "base/json_fields.h"
#include "base/json_write.h"
#include "base/shorten.h"

enum { ID_MAX_BYTES = 128 };

static const char *const severity_names[] = {
    "info", "notice", "unknown", "warning", "error", NULL
};

static const QJsonField event_fields[] = {
    Q_JSON_FIELD(NotifyEvent, id, "id", Q_FIELD_STRING),
    Q_JSON_FIELD(NotifyEvent, time_ms, "time-ms", Q_FIELD_INT, .is_required = true),
    Q_JSON_FIELD(NotifyEvent, severity, "severity", Q_FIELD_ENUM, .words = severity_names,
                 .is_required = true),
    Q_JSON_FIELD(NotifyEvent, title, "title", Q_FIELD_STRING),
    Q_JSON_FIELD(NotifyEvent, message, "message", Q_FIELD_STRING),
    Q_JSON_FIELD(NotifyEvent, fields, "fields", Q_FIELD_TABLE, .is_required = true),
    Q_JSON_FIELD(NotifyEvent, sent, "sent", Q_FIELD_TABLE),
    Q_JSON_FIELD(NotifyEvent, mailto, "mailto", Q_FIELD_STRV),
    { 0 },
};

const char *
notify_severity_name(NotifySeverity severity)
{
    return severity_names[severity];
}

bool
notify_severity_parse(const char *name, NotifySeverity *severity)
{
    for (size_t i = 0; severity_names[i] != NULL; i++) {
        if (g_strcmp0(name, severity_names[i]) == 0) {
            *severity = (NotifySeverity)i;
            return true;
        }
    }
    return false;
}

NotifyEvent *
notify_event_new(const char *type, const char *hostname, NotifySeverity severity, const char *title,
                 const char *message)
{
    NotifyEvent *event = g_new0(NotifyEvent, 1);

    event->severity = severity;
    event->title = q_shorten(title, NOTIFY_TITLE_MAX_BYTES);
    event->message = q_shorten(message, NOTIFY_MESSAGE_MAX_BYTES);
    event->fields = json_object_new();
    event->sent = json_object_new();
    notify_event_set_field(event, "type", type);
    notify_event_set_field(event, "hostname", hostname);
    return event;
}

void
notify_event_free(NotifyEvent *event)
{
    q_json_fields_free(event_fields, event);
}

void
notify_event_set_field(NotifyEvent *event, const char *name, const char *value)
{
    if (value != NULL) {
        g_autofree char *text = q_shorten(value, NOTIFY_TITLE_MAX_BYTES);
        json_object_set_string_member(event->fields, name, text);
    }
}

const char *
notify_event_field(const NotifyEvent *event, const char *name)
{
    return q_json_string(event->fields, name, NULL);
}

NotifyEvent *
notify_event_copy(const NotifyEvent *event)
{
    return q_json_fields_dup(event_fields, event, sizeof *event);
}

JsonObject *
notify_event_to_json(const NotifyEvent *event)
{
    return q_json_fields_write(event_fields, event);
}

/* The ID becomes a file name and part of mail and HTTP headers. */
static bool
id_is_valid(const char *id)
{
    size_t length = id != NULL ? strspn(id, G_CSET_a_2_z G_CSET_A_2_Z G_CSET_DIGITS ".-") : 0;

    return length > 0 && length <= ID_MAX_BYTES && id[length] == '\0' && id[0] != '.';
}

static char **
strings_of(JsonArray *array)
{
    g_autoptr(GStrvBuilder) strings = g_strv_builder_new();

    for (guint i = 0; i < json_array_get_length(array); i++) {
        JsonNode *node = json_array_get_element(array, i);

        if (json_node_get_value_type(node) == G_TYPE_STRING) {
            g_strv_builder_add(strings, json_node_get_string(node));
        }
    }
    return g_strv_builder_end(strings);
}

NotifyEvent *
notify_event_from_json(JsonObject *object, GError **error)
{
    const char *id = q_json_string(object, "id", NULL);
    const char *title = q_json_string(object, "title", NULL);
    NotifySeverity severity;

    if (!id_is_valid(id) || title == NULL
        || !notify_severity_parse(q_json_string(object, "severity", NULL), &severity)) {
        q_set_error(error, Q_ERROR_INVALID, "the event has no valid ID, severity or title");
        return NULL;
    }
    NotifyEvent *event =
        notify_event_new(NULL, NULL, severity, title, q_json_string(object, "message", ""));
    JsonObject *fields = q_json_object(object, "fields");
    JsonArray *mailto = q_json_array(object, "mailto");
    g_autoptr(GList) names = fields != NULL ? json_object_get_members(fields) : NULL;

    event->id = g_strdup(id);
    event->time_ms = q_json_int(object, "time-ms", 0);
    for (GList *name = names; name != NULL; name = name->next) {
        notify_event_set_field(event, name->data, q_json_string(fields, name->data, NULL));
    }
    event->mailto = mailto != NULL ? strings_of(mailto) : NULL;
    if (q_json_object(object, "sent") != NULL) {
        json_object_unref(event->sent);
        event->sent = q_json_object_copy(q_json_object(object, "sent"));
    }
    return event;
}

GPtrArray *
notify_events_new(void)
{
    return g_ptr_array_new_with_free_func((GDestroyNotify)notify_event_free);
}

char *
notify_events_text(const GPtrArray *events)
{
    GString *text = g_string_new(NULL);

    for (guint i = 0; i < events->len; i++) {
        g_autofree char *line = q_json_fields_text(event_fields, events->pdata[i]);

        if (text->len + strlen(line) >= NOTIFY_FILE_MAX_BYTES) {
            break;
        }
        g_string_append_printf(text, "%s\n", line);
    }
    return g_string_free(text, FALSE);
}

GPtrArray *
notify_events_parse(const char *text)
{
    g_auto(GStrv) lines = g_strsplit(text, "\n", -1);
    GPtrArray *events = notify_events_new();

    for (char **line = lines; *line != NULL; line++) {
        g_autoptr(JsonObject) object = q_json_parse_object(*line, -1, NULL);
        NotifyEvent *event = object != NULL ? notify_event_from_json(object, NULL) : NULL;

        if (event != NULL) {
            g_ptr_array_add(events, event);
        }
    }
    return events;
}
