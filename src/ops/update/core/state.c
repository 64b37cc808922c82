#include "ops/update/core/state.h"
#include "base/shorten.h"

enum { LINE_MAX_BYTES = 2000 };

#define BEGUN_MEMBER "faults" /* an empty object; only its presence counts */

typedef struct {
    int64_t number, time_s;
    char *node, *text;
    JsonObject *stored;
} Line;

static const char *const status_words[] = { "", "running", "done", "failed", "cancelled", NULL };
static const char *const step_words[] = { "",       "wait",   "empty",  "command",
                                          "reboot", "health", "return", NULL };
static_assert(G_N_ELEMENTS(status_words) == UPDATE_UNKNOWN + 1);
static_assert(G_N_ELEMENTS(step_words) == UPDATE_STEP_UNKNOWN + 1);

/* clang-format off */
static const QJsonField node_fields[] = {
    Q_JSON_STORED(UpdateNode),
    Q_JSON_FIELD(UpdateNode, name,             "node",             Q_FIELD_TEXT),
    Q_JSON_FIELD(UpdateNode, awaited,          "awaited",          Q_FIELD_IDS),
    Q_JSON_FIELD(UpdateNode, keep_maintenance, "keep-maintenance", Q_FIELD_TRISTATE),
    Q_JSON_FIELD(UpdateNode, baseline,         "baseline",         Q_FIELD_OBJECT),
    Q_JSON_FIELD(UpdateNode, is_updated,       "updated",          Q_FIELD_BOOL),
    Q_JSON_FIELD(UpdateNode, reboot_from,      "reboot-from",      Q_FIELD_STRING),
    Q_JSON_FIELD(UpdateNode, is_checked,       "checked",          Q_FIELD_BOOL),
    Q_JSON_FIELD(UpdateNode, is_accepted,      "accepted",         Q_FIELD_BOOL),
    Q_JSON_FIELD(UpdateNode, restarted,        "restarted",        Q_FIELD_IDS),
    Q_JSON_FIELD(UpdateNode, is_done,          "done",             Q_FIELD_BOOL),
    { 0 },
};

static const QJsonField line_fields[] = {
    Q_JSON_STORED(Line),
    Q_JSON_FIELD(Line, number, "n",    Q_FIELD_INT),
    Q_JSON_FIELD(Line, time_s, "time", Q_FIELD_INT, .is_required = true),
    Q_JSON_FIELD(Line, node,   "node", Q_FIELD_STRING),
    Q_JSON_FIELD(Line, text,   "text", Q_FIELD_STRING),
    { 0 },
};

static void node_free(gpointer node), line_free(gpointer line);
static const QJsonField state_fields[] = {
    Q_JSON_STORED(UpdateState),
    Q_JSON_FIELD(UpdateState, id,               "id",             Q_FIELD_TEXT),
    Q_JSON_FIELD(UpdateState, user,             "user",           Q_FIELD_TEXT),
    Q_JSON_FIELD(UpdateState, started_at_s,     "starttime",      Q_FIELD_INT),
    Q_JSON_FIELD(UpdateState, ended_at_s,       "endtime",        Q_FIELD_INT),
    Q_JSON_FIELD(UpdateState, command,          "command",        Q_FIELD_STRING),
    Q_JSON_FIELD(UpdateState, package.version,  "package",        Q_FIELD_STRING),
    Q_JSON_FIELD(UpdateState, package.id,       "package-id",     Q_FIELD_STRING),
    Q_JSON_FIELD(UpdateState, package.sha256,   "package-sha256", Q_FIELD_STRING),
    Q_JSON_FIELD(UpdateState, reboot,           "reboot",         Q_FIELD_TRISTATE),
    Q_JSON_FIELD(UpdateState, allow_shutdown,   "allow-shutdown", Q_FIELD_BOOL, .is_required = true),
    Q_JSON_FIELD(UpdateState, timeout_s,        "timeout",        Q_FIELD_INT,  .is_required = true, .absent = UPDATE_COMMAND_S),
    Q_JSON_FIELD(UpdateState, health_timeout_s, "health-timeout", Q_FIELD_INT,  .is_required = true, .absent = UPDATE_HEALTH_S),
    Q_JSON_FIELD(UpdateState, status,           "state",          Q_FIELD_ENUM, .words = status_words),
    Q_JSON_FIELD(UpdateState, error,            "error",          Q_FIELD_STRING),
    Q_JSON_FIELD(UpdateState, cancel,           "cancel",         Q_FIELD_BOOL),
    Q_JSON_FIELD(UpdateState, force,            "force",          Q_FIELD_BOOL),
    Q_JSON_FIELD(UpdateState, step,             "step",           Q_FIELD_ENUM, .words = step_words),
    Q_JSON_FIELD(UpdateState, boot,             "boot",           Q_FIELD_TEXT),
    Q_JSON_FIELD(UpdateState, nodes,            "nodes",          Q_FIELD_RECORDS, Q_JSON_NESTED(UpdateNode, node_fields, node_free)),
    Q_JSON_FIELD(UpdateState, log,              "log",            Q_FIELD_RECORDS, Q_JSON_NESTED(Line, line_fields, line_free)),
    { 0 },
};
/* clang-format on */

static void
node_free(gpointer node)
{
    q_json_fields_free(node_fields, node);
}

static void
line_free(gpointer line)
{
    q_json_fields_free(line_fields, line);
}

void
update_state_free(UpdateState *state)
{
    q_json_fields_free(state_fields, state);
}

/* ------------------------------------------------------------------ the reader and the writer */

UpdateState *
update_state_from_json(JsonObject *object)
{
    UpdateState *state = q_json_fields_new(state_fields, object, sizeof *state);

    for (guint i = 0; i < state->nodes->len; i++) {
        UpdateNode *node = state->nodes->pdata[i];

        node->has_begun = json_object_has_member(node->stored, BEGUN_MEMBER);
    }
    return state;
}

JsonObject *
update_state_to_json(const UpdateState *state)
{
    g_autoptr(JsonObject) object = q_json_fields_write(state_fields, state);

    if (state->stored != NULL && json_object_get_size(state->stored) == 0
        && json_object_get_size(object) == 2) {
        return json_object_new(); /* it has only the two lists: there has been no update */
    }
    for (guint i = 0; i < state->nodes->len; i++) {
        const UpdateNode *node = state->nodes->pdata[i];
        JsonObject *entry = q_json_object_at(q_json_array(object, "nodes"), i);

        if (node->has_begun && !json_object_has_member(entry, BEGUN_MEMBER)) {
            json_object_set_object_member(entry, BEGUN_MEMBER, json_object_new());
        }
    }
    return g_steal_pointer(&object);
}

static bool
is_list_of_objects(JsonObject *object, const char *name)
{
    g_autoptr(GPtrArray) objects = q_json_objects(object, name);
    JsonArray *rows = q_json_array(object, name);

    return rows != NULL && json_array_get_length(rows) == objects->len;
}

UpdateState *
update_state_parse(const char *text)
{
    g_autoptr(JsonObject) object = q_json_parse_object(*text != '\0' ? text : "{}", -1, NULL);
    bool is_valid = *text == '\0'
                    || (object != NULL && is_list_of_objects(object, "nodes")
                        && is_list_of_objects(object, "log"));

    return is_valid ? update_state_from_json(object) : NULL;
}

char *
update_state_format(const UpdateState *state)
{
    g_autoptr(JsonObject) object = update_state_to_json(state);

    return q_json_object_text(object, Q_JSON_COMPACT);
}

/* ------------------------------------------------------------------ nodes and the log */

UpdateNode *
update_state_add_node(UpdateState *state, const char *name)
{
    UpdateNode *node = g_new0(UpdateNode, 1);

    node->name = g_strdup(name);
    g_ptr_array_add(state->nodes, node);
    return node;
}

UpdateNode *
update_state_current(const UpdateState *state)
{
    for (guint i = 0; i < state->nodes->len; i++) {
        UpdateNode *node = state->nodes->pdata[i];

        if (!node->is_done) {
            return node;
        }
    }
    return NULL;
}

bool
update_state_needs_package(const UpdateState *state, const char *id)
{
    return g_strcmp0(state->package.id, id) == 0 && update_state_current(state) != NULL;
}

const char *
update_state_node(const UpdateState *state)
{
    const UpdateNode *current = update_state_current(state);

    return current != NULL ? current->name : "";
}

void
update_state_log(UpdateState *state, int64_t now_s, const char *format, ...)
{
    const Line *last = state->log->len > 0 ? state->log->pdata[state->log->len - 1] : NULL;
    Line *line = g_new0(Line, 1);
    va_list arguments;

    va_start(arguments, format);
    g_autofree char *whole = g_strdup_vprintf(format, arguments);
    va_end(arguments);
    line->number = last != NULL ? last->number + 1 : 1;
    line->time_s = now_s;
    line->node = g_strdup(update_state_node(state));
    line->text = q_shorten(whole, LINE_MAX_BYTES);
    g_ptr_array_add(state->log, line);
    if (state->log->len > UPDATE_LOG_MAX) {
        g_ptr_array_remove_index(state->log, 0);
    }
}

void
update_state_end(UpdateState *state, UpdateStatus status, const char *why, int64_t now_s)
{
    state->status = status;
    state->ended_at_s = now_s;
    state->cancel = state->force = false;
    if (why != NULL) {
        g_free(state->error);
        state->error = q_shorten(why, LINE_MAX_BYTES);
        update_state_log(state, now_s, "the update has stopped: %s", state->error);
        update_state_log(state, now_s, UPDATE_REMEDY, update_state_node(state));
    } else {
        update_state_log(state, now_s, "the update is %s", status_words[status]);
    }
}
