#include "ops/update/state.h"
#include <string.h>
#include "base/shorten.h"
#include "cfs/queries.h"
#include "notify/notify.h"
#include "sys/clock.h"
#include "sys/log.h"
#include "sys/paths.h"

enum { LINE_MAX_BYTES = 2000 };

#define REMEDY                                                                                     \
    "Fix the cause, then run 'pvecm rolling-update-resume'. To give up instead, run 'pvecm "       \
    "rolling-update-cancel', and bring the node's VMs back with 'ha-manager crm-command "          \
    "node-maintenance disable %s'."

static bool
is_list_of_objects(JsonObject *state, const char *name)
{
    JsonArray *rows = q_json_array(state, name);

    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        if (!JSON_NODE_HOLDS_OBJECT(json_array_get_element(rows, i))) {
            return false;
        }
    }
    return rows != NULL;
}

static JsonObject *
parse(const char *text, GError **error)
{
    if (*text == '\0') {
        return json_object_new();
    }
    g_autoptr(JsonObject) state = q_json_parse_object(text, -1, NULL);
    if (state == NULL || !is_list_of_objects(state, "nodes") || !is_list_of_objects(state, "log")) {
        q_set_error(error, Q_ERROR_INVALID,
                    Q_PVE_DIR "/" UPDATE_STATE_PATH " is damaged: remove it");
        return NULL;
    }
    return g_steal_pointer(&state);
}

JsonObject *
update_state_read(CfsClient *cfs, GError **error)
{
    g_autofree char *text = cfs_read_or_empty(cfs, UPDATE_STATE_PATH, NULL, error);

    return text != NULL ? parse(text, error) : NULL;
}

typedef struct {
    UpdateChange change;
    gconstpointer data;
} Edit;

static char *
edit_text(const char *text, gpointer data, GError **error)
{
    const Edit *edit = data;
    g_autoptr(JsonObject) state = parse(text, error);

    return state != NULL && edit->change(state, edit->data, error)
               ? q_json_object_text(state, Q_JSON_COMPACT)
               : NULL;
}

bool
update_state_change(CfsClient *cfs, UpdateChange change, gconstpointer data, GError **error)
{
    Edit edit = { change, data };

    return cfs_modify(cfs, UPDATE_STATE_PATH, edit_text, &edit, error);
}

bool
update_state_is(JsonObject *state, const char *name)
{
    return strcmp(q_json_string(state, "state", ""), name) == 0;
}

bool
update_step_is(JsonObject *state, const char *step)
{
    return strcmp(q_json_string(state, "step", ""), step) == 0;
}

JsonObject *
update_state_current(JsonObject *state)
{
    JsonArray *nodes = q_json_array(state, "nodes");

    for (guint i = 0; nodes != NULL && i < json_array_get_length(nodes); i++) {
        if (!q_json_bool(json_array_get_object_element(nodes, i), "done", false)) {
            return json_array_get_object_element(nodes, i);
        }
    }
    return NULL;
}

const char *
update_state_node(JsonObject *state)
{
    JsonObject *current = update_state_current(state);

    return current != NULL ? q_json_string(current, "node", "") : "";
}

void
update_state_log(JsonObject *state, const char *format, ...)
{
    JsonArray *log = q_json_array(state, "log");
    guint length = json_array_get_length(log);
    int64_t last =
        length > 0 ? q_json_int(json_array_get_object_element(log, length - 1), "n", 0) : 0;
    JsonObject *line = q_json_with_int("n", last + 1);
    va_list arguments;

    va_start(arguments, format);
    g_autofree char *whole = g_strdup_vprintf(format, arguments);
    va_end(arguments);
    g_autofree char *text = q_shorten(whole, LINE_MAX_BYTES);
    json_object_set_int_member(line, "time", q_clock_wall_s());
    json_object_set_string_member(line, "node", update_state_node(state));
    json_object_set_string_member(line, "text", text);
    json_array_add_object_element(log, line);
    if (length >= UPDATE_LOG_MAX) {
        json_array_remove_element(log, 0);
    }
}

void
update_state_end(JsonObject *state, const char *name, const char *why)
{
    json_object_set_string_member(state, "state", name);
    json_object_set_int_member(state, "endtime", q_clock_wall_s());
    json_object_remove_member(state, "cancel");
    json_object_remove_member(state, "force");
    if (why != NULL) {
        g_autofree char *text = q_shorten(why, LINE_MAX_BYTES);

        json_object_set_string_member(state, "error", text);
        update_state_log(state, "the update has stopped: %s", text);
        update_state_log(state, REMEDY, update_state_node(state));
    } else {
        update_state_log(state, "the update is %s", name);
    }
}

void
update_notify_failure(const char *node, const char *why)
{
    g_autofree char *title = g_strdup_printf("The rolling update has stopped at %s", node);
    g_autofree char *message = g_strdup_printf("%s\n\n" REMEDY, why, node);
    g_autoptr(NotifyEvent) event =
        notify_event_new("rolling-update", node, NOTIFY_ERROR, title, message);
    g_autoptr(GError) error = NULL;

    if (!notify_submit(event, &error)) {
        q_warn("cannot queue the notification about the rolling update: %s", error->message);
    }
}
