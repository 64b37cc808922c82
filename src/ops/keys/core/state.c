#include "ops/keys/core/state.h"
#include <string.h>
#include "base/json_fields.h"
#include "base/section_config.h"

static const char *const phase_words[] = { "",       "stage",  "switch", "trust",
                                           "revoke", "finish", "done",   NULL };
static_assert(G_N_ELEMENTS(phase_words) == ROTATION_UNKNOWN + 1);

/* clang-format off */
static const QJsonField fields[] = {
    Q_JSON_STORED(RotationState),
    Q_JSON_FIELD(RotationState, phase,        "phase",          Q_FIELD_ENUM, .words = phase_words),
    Q_JSON_FIELD(RotationState, serial,       "serial",         Q_FIELD_INT),
    Q_JSON_FIELD(RotationState, node,         "node",           Q_FIELD_TEXT),
    Q_JSON_FIELD(RotationState, run,          "run",            Q_FIELD_TEXT),
    Q_JSON_FIELD(RotationState, conf_version, "config-version", Q_FIELD_INT),
    Q_JSON_FIELD(RotationState, key_id,       "key-id",         Q_FIELD_TEXT),
    Q_JSON_FIELD(RotationState, missed,       "missed",         Q_FIELD_TEXT),
    Q_JSON_FIELD(RotationState, witness_ca,   "witness-ca",     Q_FIELD_STRING),
    Q_JSON_FIELD(RotationState, old_witness_identity, "old-witness-identity", Q_FIELD_STRING),
    Q_JSON_FIELD(RotationState, undone_key_id, "undone-key-id", Q_FIELD_TEXT),
    Q_JSON_FIELD(RotationState, holders,      "holders",        Q_FIELD_TEXT),
    Q_JSON_FIELD(RotationState, departed,     "departed",       Q_FIELD_TEXT),
    { 0 },
};
/* clang-format on */

RotationState *
rotation_state_parse(const char *text)
{
    return q_json_fields_parse(fields, *text != '\0' ? text : "{}", sizeof(RotationState));
}

char *
rotation_state_format(const RotationState *state)
{
    g_autoptr(JsonObject) object = q_json_fields_write(fields, state);

    return q_json_object_text(object, Q_JSON_PRETTY);
}

void
rotation_state_free(RotationState *state)
{
    q_json_fields_free(fields, state);
}

bool
rotation_is_unfinished(const RotationState *state)
{
    return state->phase != ROTATION_NONE && state->phase != ROTATION_DONE;
}

bool
rotation_has_missed(const RotationState *state, const char *node)
{
    g_auto(GStrv) nodes = q_split_list(state->missed);

    return g_strv_contains((const char *const *)nodes, node);
}

static void
set_listed(char **names, const char *node, bool is_listed)
{
    g_auto(GStrv) nodes = q_split_list(*names);
    GString *list = g_string_new(is_listed ? node : "");

    for (char **other = nodes; *other != NULL; other++) {
        if (!g_str_equal(*other, node)) {
            g_string_append_printf(list, "%s%s", list->len > 0 ? "," : "", *other);
        }
    }
    g_free(*names);
    *names = g_string_free(list, FALSE);
}

void
rotation_set_missed(RotationState *state, const char *node, bool has_missed)
{
    set_listed(&state->missed, node, has_missed);
}

void
rotation_add_departed(RotationState *state, const char *node)
{
    set_listed(&state->departed, node, true);
}

bool
rotation_note_members(RotationState *state, const char *const *members)
{
    g_auto(GStrv) holders = q_split_list(state->holders);
    bool has_changed = false;

    for (const char *const *member = members; *member != nullptr; member++) {
        has_changed |= !g_strv_contains((const char *const *)holders, *member);
    }
    for (char **holder = holders; *holder != nullptr; holder++) {
        if (!g_strv_contains(members, *holder)) {
            g_autofree char *node = g_strndup(*holder, strcspn(*holder, ROTATION_SECOND_HOST));

            rotation_add_departed(state, node);
            has_changed = true;
        }
    }
    g_free(state->holders);
    state->holders = g_strjoinv(",", (char **)members);
    return has_changed;
}

bool
rotation_is_due(const RotationState *state)
{
    return *state->departed != '\0';
}
