#include "notify/notify.h"
#include <inttypes.h>
#include <string.h>
#include "sys/clock.h"
#include "sys/file.h"

void
notify_stamp(NotifyEvent *event)
{
    if (event->id == NULL) {
        event->id = g_uuid_string_random();
    }
    if (event->time_ms == 0) {
        event->time_ms = q_clock_wall_ms();
    }
}

bool
notify_submit(NotifyEvent *event, GError **error)
{
    notify_stamp(event);
    g_autoptr(JsonObject) object = notify_event_to_json(event);
    g_autofree char *text = q_json_object_text(object, Q_JSON_COMPACT);
    /* The names sort by time. */
    g_autofree char *path =
        g_strdup_printf(NOTIFY_SPOOL_DIR "/%015" PRId64 "-%s", event->time_ms, event->id);

    if (!q_file_make_dir(NOTIFY_SPOOL_DIR, 0700, error)
        || !q_file_write_atomic(path, text, strlen(text), 0600, error)) {
        return q_prefix_error(error, "cannot queue notification '%s': ", event->title);
    }
    return true;
}
