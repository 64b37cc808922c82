#include "notify/notify.h"
#include <inttypes.h>
#include <string.h>
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/system_disk.h"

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

static bool
spool(const char *directory, const NotifyEvent *event, GError **error)
{
    g_autoptr(JsonObject) object = notify_event_to_json(event);
    g_autofree char *text = q_json_object_text(object, Q_JSON_COMPACT);
    /* The names sort by time. */
    g_autofree char *path =
        g_strdup_printf("%s/%015" PRId64 "-%s", directory, event->time_ms, event->id);

    return q_system_disk_check(path, error) && q_file_make_dir(directory, 0700, error)
           && q_file_write_atomic(path, text, strlen(text), 0600, error);
}

bool
notify_submit(NotifyEvent *event, GError **error)
{
    notify_stamp(event);
    return spool(NOTIFY_SPOOL_DIR, event, NULL) || spool(NOTIFY_MEMORY_SPOOL_DIR, event, error)
           || q_prefix_error(error, "cannot queue notification '%s': ", event->title);
}
