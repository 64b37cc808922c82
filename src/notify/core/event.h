#pragma once
#include "base/json.h"

/* One notification, before any matcher or target has seen it. */

/* Longer texts are shortened in the middle: queued events are stored in the cluster database. */
enum { NOTIFY_TITLE_MAX_BYTES = 512, NOTIFY_MESSAGE_MAX_BYTES = 48 * 1024 };

/* In rising order of importance. */
typedef enum {
    NOTIFY_INFO,
    NOTIFY_NOTICE,
    NOTIFY_UNKNOWN,
    NOTIFY_WARNING,
    NOTIFY_ERROR,
} NotifySeverity;

const char *notify_severity_name(NotifySeverity severity);
bool notify_severity_parse(const char *name, NotifySeverity *severity);

typedef struct {
    char *id;        /* letters, digits, "." and "-"; NULL until the event is submitted */
    int64_t time_ms; /* Unix time; 0 until the event is submitted */
    NotifySeverity severity;
    char *title;
    char *message;      /* plain text */
    JsonObject *fields; /* strings: "type", "hostname", and others depending on the type */
    /* vzdump's `legacy-sendmail` mode: addresses or user IDs that get the event through sendmail.
     * The matchers are then not applied. NULL: apply the matchers. */
    char **mailto;
    /* Target name -> Unix time, for targets that got the event while there was no quorum. */
    JsonObject *sent;
} NotifyEvent;

/**
 * notify_event_new:
 * @type: (nullable): the field "type", such as "vzdump"
 * @hostname: (nullable): the field "hostname", a node name
 *
 * All texts are copied and made valid UTF-8.
 */
NotifyEvent *notify_event_new(const char *type, const char *hostname, NotifySeverity severity,
                              const char *title, const char *message);
NotifyEvent *notify_event_copy(const NotifyEvent *event);
void notify_event_free(NotifyEvent *event);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(NotifyEvent, notify_event_free)

/** notify_event_set_field: does nothing if @value is %NULL */
void notify_event_set_field(NotifyEvent *event, const char *name, const char *value);
const char *notify_event_field(const NotifyEvent *event, const char *name); /* NULL: absent */

JsonObject *notify_event_to_json(const NotifyEvent *event); /* (transfer full) */

/** notify_event_from_json: Errors: Q_ERROR_INVALID if the ID, severity or title is bad or absent */
NotifyEvent *notify_event_from_json(JsonObject *object, GError **error);

/* A file of events has one JSON object on each line. */
enum { NOTIFY_FILE_MAX_BYTES = 900 * 1024 }; /* below the limit of a file in /etc/pve */

GPtrArray *notify_events_new(void); /* (element-type NotifyEvent) */
/** notify_events_text: (transfer full): as many of @events as fit into one file */
char *notify_events_text(const GPtrArray *events);
/** notify_events_parse: (transfer full) (element-type NotifyEvent): skips damaged lines */
GPtrArray *notify_events_parse(const char *text);
