#include "ha/suspend/self_fences.h"
#include <fcntl.h>
#include <string.h>
#include <unistd.h>
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/log.h"

enum { ENTRIES_MAX = 500, FILE_MAX_BYTES = 64 * 1024 * 1024 };

struct HaSelfFences {
    char *path, *boot;
    GAsyncQueue *lines; /* an empty one ends the thread */
    GThread *thread;
};

JsonArray *
ha_self_fences_read(const char *path)
{
    g_autofree char *text = q_file_read(path, FILE_MAX_BYTES, NULL, NULL);
    g_auto(GStrv) lines = g_strsplit(text != NULL ? text : "", "\n", -1);
    guint count = g_strv_length(lines);
    JsonArray *entries = json_array_new();

    for (guint i = count > ENTRIES_MAX ? count - ENTRIES_MAX : 0; i < count; i++) {
        JsonObject *entry = q_json_parse_object(lines[i], -1, NULL);

        if (entry != NULL) {
            json_array_add_object_element(entries, entry);
        }
    }
    return entries;
}

static char *
line_of(JsonObject *entry)
{
    g_autofree char *text = q_json_object_text(entry, Q_JSON_COMPACT);

    return g_strconcat(g_strchomp(text), "\n", NULL);
}

static void
add(HaSelfFences *fences, const char *event, const char *text)
{
    g_autoptr(JsonObject) entry = json_object_new();

    json_object_set_int_member(entry, "time", q_clock_wall_s());
    json_object_set_string_member(entry, "boot", fences->boot);
    json_object_set_string_member(entry, "event", event);
    json_object_set_string_member(entry, "text", text);
    g_async_queue_push(fences->lines, line_of(entry));
}

void
ha_self_fence_record(HaSelfFences *fences, const HaEvent *event)
{
    g_autofree char *text = ha_event_text(event);

    add(fences, ha_event_name(event), text);
}

/* Returns: (nullable): the entry that explains why the boot of the last entry ended */
static JsonObject *
find_reset(JsonArray *entries, const char *boot)
{
    JsonObject *cause = NULL;
    const char *last_boot = NULL;

    for (guint i = json_array_get_length(entries); i-- > 0;) {
        JsonObject *entry = json_array_get_object_element(entries, i);
        const char *event = q_json_string(entry, "event", "");
        bool is_last = last_boot == NULL;

        last_boot = is_last ? q_json_string(entry, "boot", "") : last_boot;
        if (strcmp(last_boot, boot) == 0
            || strcmp(q_json_string(entry, "boot", ""), last_boot) != 0) {
            break;
        }
        if (strcmp(event, "self-reset") == 0) {
            return entry;
        }
        if (is_last
            && (strcmp(event, "reset-due") == 0 || strcmp(event, "local-end") == 0
                || strcmp(event, "suspending") == 0)) {
            cause = entry;
        }
    }
    return cause;
}

/* Also cuts the file down to its newest entries. */
static void
report_reset(HaSelfFences *fences)
{
    g_autoptr(JsonArray) entries = ha_self_fences_read(fences->path);
    JsonObject *cause = find_reset(entries, fences->boot);
    g_autoptr(GString) kept = g_string_new(NULL);

    for (guint i = 0; i < json_array_get_length(entries); i++) {
        g_autofree char *line = line_of(json_array_get_object_element(entries, i));

        g_string_append(kept, line);
    }
    Q_BEST_EFFORT(q_file_write_atomic(fences->path, kept->str, kept->len, 0644, NULL));
    if (cause != NULL) {
        g_autofree char *text = g_strdup_printf("this node was reset by self-fencing; before the "
                                                "reset: %s",
                                                q_json_string(cause, "text", ""));
        add(fences, "was-reset", text);
        q_warn("%s", text);
    }
}

static gpointer
run_thread(gpointer data)
{
    HaSelfFences *fences = data;

    report_reset(fences);
    for (;;) {
        g_autofree char *line = g_async_queue_pop(fences->lines);
        int fd = line[0] != '\0'
                     ? open(fences->path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644)
                     : -1;

        if (fd >= 0) {
            if (write(fd, line, strlen(line)) > 0 && g_async_queue_length(fences->lines) <= 0) {
                fsync(fd);
            }
            close(fd);
        }
        if (line[0] == '\0') {
            return NULL;
        }
    }
}

HaSelfFences *
ha_self_fences_open(const char *path, const char *boot)
{
    HaSelfFences *fences = g_new0(HaSelfFences, 1);

    fences->path = g_strdup(path);
    fences->boot = g_strdup(boot);
    fences->lines = g_async_queue_new_full(g_free);
    fences->thread = g_thread_new("self-fences", run_thread, fences);
    return fences;
}

void
ha_self_fences_close(HaSelfFences *fences)
{
    if (fences == NULL) {
        return;
    }
    g_async_queue_push(fences->lines, g_strdup(""));
    g_thread_join(fences->thread);
    g_async_queue_unref(fences->lines);
    g_free(fences->path);
    g_free(fences->boot);
    g_free(fences);
}
