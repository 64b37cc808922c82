#include "base/node_condition.h"
#include <string.h>
#include "base/json_fields.h"

enum { TEXT_CHARS_MAX = 400, KEY_BYTES_MAX = 30 * 1024 };

/* clang-format off */
static const NodeConditionType types[NODE_CONDITION_KINDS] = {
    [NODE_CANNOT_WRITE]  = { "cannot-write", true },
    [NODE_ROOT_SPACE]    = { "root-space" },
    [NODE_STORAGE_SPACE] = { "storage-space" },
    [NODE_CLOCK]         = { "clock", true },
    [NODE_LINK]          = { "link", true },
    [NODE_UPLINK]        = { "uplink", true },
    [NODE_ZFS_DEGRADED]  = { "zfs-degraded", true },
    [NODE_NO_KVM]        = { "no-kvm" },
    [NODE_PORT]          = { "port", true },
};
/* clang-format on */

const NodeConditionType *
node_condition_type(NodeConditionKind kind)
{
    g_assert(kind < NODE_CONDITION_KINDS);
    return &types[kind];
}

static void
condition_free(gpointer data)
{
    NodeCondition *condition = data;

    g_free(condition->subject);
    g_free(condition->text);
    g_free(condition);
}

GPtrArray *
node_conditions_new(void)
{
    return g_ptr_array_new_with_free_func(condition_free);
}

const NodeCondition *
node_conditions_find(const GPtrArray *conditions, NodeConditionKind kind, const char *subject)
{
    for (guint i = 0; conditions != NULL && i < conditions->len; i++) {
        const NodeCondition *condition = conditions->pdata[i];

        if (condition->kind == kind
            && (subject == NULL || strcmp(condition->subject, subject) == 0)) {
            return condition;
        }
    }
    return NULL;
}

/* The text ends up in status lines and mail subjects, and may quote a tool's output. */
static char *
one_line(const char *text)
{
    g_autofree char *valid = g_utf8_make_valid(text, -1);
    char *line = g_utf8_substring(valid, 0, MIN(g_utf8_strlen(valid, -1), TEXT_CHARS_MAX));

    for (char *c = line; *c != '\0'; c++) {
        *c = g_ascii_iscntrl(*c) ? ' ' : *c;
    }
    return line;
}

void
node_conditions_add(GPtrArray *conditions, NodeConditionKind kind, const char *subject,
                    const char *format, ...)
{
    g_autofree char *name = one_line(subject != NULL ? subject : "");
    va_list args;

    if (node_conditions_find(conditions, kind, name) != NULL) {
        return;
    }
    va_start(args, format);
    g_autofree char *text = g_strdup_vprintf(format, args);
    va_end(args);

    NodeCondition *condition = g_new0(NodeCondition, 1);
    *condition = (NodeCondition){ kind, g_steal_pointer(&name), one_line(text) };
    g_ptr_array_add(conditions, condition);
}

void
node_conditions_parse(GPtrArray *conditions, const char *text)
{
    g_autoptr(JsonNode) list = text != NULL ? q_json_parse(text, -1, NULL) : NULL;
    JsonArray *rows = q_json_rows(list);

    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonObject *row = q_json_object_at(rows, i);

        for (int kind = 0; row != NULL && kind < NODE_CONDITION_KINDS; kind++) {
            if (strcmp(types[kind].name, q_json_string(row, "kind", "")) == 0) {
                node_conditions_add(conditions, kind, q_json_string(row, "subject", ""), "%s",
                                    q_json_string(row, "text", ""));
            }
        }
    }
}

static int
compare_conditions(gconstpointer a, gconstpointer b)
{
    const NodeCondition *x = *(NodeCondition *const *)a, *y = *(NodeCondition *const *)b;

    return x->kind != y->kind ? (int)x->kind - (int)y->kind : strcmp(x->subject, y->subject);
}

JsonArray *
node_conditions_json(const GPtrArray *conditions)
{
    g_autoptr(GPtrArray) sorted = g_ptr_array_new();
    JsonArray *rows = json_array_new();

    for (guint i = 0; conditions != NULL && i < conditions->len; i++) {
        g_ptr_array_add(sorted, conditions->pdata[i]);
    }
    g_ptr_array_sort(sorted, compare_conditions);
    for (guint i = 0; i < sorted->len; i++) {
        const NodeCondition *condition = sorted->pdata[i];
        const NodeConditionType *type = &types[condition->kind];
        JsonObject *row = q_json_with_string("kind", type->name);

        json_object_set_string_member(row, "severity", type->is_fault ? "fault" : "warning");
        q_json_set_optional(row, "subject",
                            condition->subject[0] != '\0' ? condition->subject : NULL);
        json_object_set_string_member(row, "text", condition->text);
        json_array_add_object_element(rows, row);
    }
    return rows;
}

char *
node_conditions_text(const GPtrArray *conditions)
{
    g_autoptr(JsonArray) rows = node_conditions_json(conditions);
    GString *text = g_string_new("[");

    for (guint i = 0; i < json_array_get_length(rows); i++) {
        g_autofree char *row = q_json_text(json_array_get_element(rows, i), Q_JSON_COMPACT);

        if (text->len + strlen(row) > KEY_BYTES_MAX) {
            break;
        }
        g_string_append_printf(text, "%s%s", i > 0 ? "," : "", row);
    }
    return g_string_free(g_string_append_c(text, ']'), FALSE);
}
