#include "api/bind.h"
#include <string.h>
#include "base/section_config.h"

static const char *const missing = "property is missing and it is not optional";
static const char *const unknown = OPS_UNKNOWN_PARAMETER;

typedef struct {
    ApiArgs *args;
    JsonObject *raw;
    ApiOrigin origin;
    const char *node;
    GHashTable *used; /* raw names that a parameter took */
    GError **error;
    bool ok;
} Binding;

static void
blame(Binding *binding, const char *name, const char *why)
{
    q_error_blame(binding->error, name, "%s", why);
    binding->ok = false;
}

static JsonNode *
take(Binding *binding, const char *name)
{
    JsonNode *node = binding->raw != NULL ? json_object_get_member(binding->raw, name) : NULL;

    if (node == NULL) {
        return NULL;
    }
    g_hash_table_add(binding->used, g_strdup(name));
    return JSON_NODE_HOLDS_NULL(node) ? NULL : node;
}

/* Some clients name a node as DNS does: node1.example.com is node1. */
static void
cut_domain(char *node)
{
    char *dot = strchr(node, '.');

    if (dot != NULL && !g_hostname_is_ip_address(node)) {
        *dot = '\0';
    }
}

/* The checked text of a scalar or a list, or NULL after blame(). */
static char *
checked_text(Binding *binding, const ApiParam *param, const char *name, JsonNode *node)
{
    g_autofree char *why = NULL;
    g_autofree char *text = api_value_text(param, node, &why);

    if (text != NULL && param->kind == API_NODE) {
        cut_domain(text);
    }
    if (text == NULL || !api_value_check(param, name, binding->origin, &text, &why)) {
        blame(binding, name, why);
        return NULL;
    }
    return g_steal_pointer(&text);
}

static void
put_text(Binding *binding, const ApiParam *param, const char *text)
{
    void *field = (char *)binding->args->data + param->offset;
    const char *name = api_param_name(param);

    if (param->kind == API_NODE && strcmp(text, "localhost") == 0) {
        text = binding->node;
    }
    g_hash_table_insert(binding->args->texts, g_strdup(name), g_strdup(text));
    switch (param->c_type) {
    case 'b':
        *(bool *)field = strcmp(text, "1") == 0;
        break;
    case 'i':
        *(int64_t *)field = g_ascii_strtoll(text, NULL, 10);
        break;
    case 'u':
        *(uint32_t *)field = g_ascii_strtoull(text, NULL, 10);
        break;
    case 'd':
        *(double *)field = g_ascii_strtod(text, NULL);
        break;
    case 'v':
        *(char ***)field = q_split_list(text);
        break;
    default:
        *(char **)field = g_strdup(text);
        break;
    }
}

static void
bind_scalar(Binding *binding, const ApiParam *param)
{
    const char *name = api_param_name(param);
    JsonNode *node = take(binding, name);

    if (node == NULL) {
        if (param->def != NULL) {
            put_text(binding, param, param->def);
        } else if (!param->optional) {
            blame(binding, name, missing);
        }
        return;
    }
    g_hash_table_add(binding->args->given, g_strdup(name));
    g_autofree char *text = checked_text(binding, param, name, node);
    if (text != NULL) {
        put_text(binding, param, text);
    }
}

static void
bind_refused(Binding *binding, const ApiParam *param)
{
    JsonNode *node = take(binding, param->field);
    g_autofree char *text = node != NULL ? checked_text(binding, param, param->field, node) : NULL;

    if (text != NULL && (param->kind != API_BOOLEAN || strcmp(text, "0") != 0)) {
        blame(binding, param->field, param->doc);
    }
}

static void
bind_array(Binding *binding, const ApiParam *param)
{
    const char *name = api_param_name(param);
    JsonNode *node = take(binding, name);
    g_autofree char *why = NULL;

    if (node == NULL) {
        if (!param->optional) {
            blame(binding, name, missing);
        }
        return;
    }
    g_hash_table_add(binding->args->given, g_strdup(name));
    g_auto(GStrv) texts = api_value_elements(param, node, &why);
    if (texts == NULL) {
        blame(binding, name, why);
        return;
    }
    for (char **text = texts; *text != NULL; text++) {
        if (!api_value_check(param, name, binding->origin, text, &why)) {
            blame(binding, name, why);
            return;
        }
    }
    *(char ***)((char *)binding->args->data + param->offset) = g_steal_pointer(&texts);
}

static void
bind_family(Binding *binding, const ApiParam *param)
{
    const char *family = api_param_name(param);
    int count = (param->has_max ? (int)param->max : 0) + 1;
    char **slots = g_new0(char *, count + 1);
    ApiParam one = *param;

    one.kind = API_TEXT;
    one.has_max = one.has_min = false;
    *(char ***)((char *)binding->args->data + param->offset) = slots;
    for (int i = 0; i < count; i++) {
        g_autofree char *name = g_strdup_printf("%s%d", family, i);
        JsonNode *node = take(binding, name);
        if (node != NULL) {
            g_hash_table_add(binding->args->given, g_strdup(name));
            slots[i] = checked_text(binding, &one, name, node);
        }
    }
}

/* ------------------------------------------------------------------ splices */

static void
bind_splice(Binding *binding, const ApiParam *param)
{
    GHashTable *values = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    g_autoptr(GList) names = binding->raw != NULL ? json_object_get_members(binding->raw) : NULL;

    *(GHashTable **)((char *)binding->args->data + param->offset) = values;
    for (GList *item = names; item != NULL; item = item->next) {
        const char *name = item->data;
        ApiParam row;
        if (g_hash_table_contains(binding->used, name)
            || !api_splice_takes(param->splice, name, &row)) {
            continue;
        }
        JsonNode *node = take(binding, name);
        if (node == NULL) {
            continue;
        }
        if (row.kind == API_FAMILY) {
            row.kind = API_TEXT;
            row.has_max = row.has_min = false;
        }
        g_hash_table_add(binding->args->given, g_strdup(name));
        g_autofree char *text = checked_text(binding, &row, name, node);
        g_autoptr(GError) cause = NULL;
        if (text != NULL && param->splice->check != NULL
            && !param->splice->check(name, text, &cause)) {
            g_autofree char *why = g_strdup_printf("invalid format - %s",
                                                   cause != NULL ? cause->message : "format error");
            blame(binding, name, why);
        } else if (text != NULL) {
            g_hash_table_insert(values, g_strdup(name), g_steal_pointer(&text));
        }
    }
    ApiParam row;
    for (size_t n = 0; api_param_row(param, n, &row); n++) {
        const char *name = api_param_name(&row);
        if (row.kind != API_FAMILY && !row.optional && row.def == NULL
            && !g_hash_table_contains(binding->args->given, name)) {
            blame(binding, name, missing);
        }
    }
}

/* ------------------------------------------------------------------ names that nobody takes */

static void
refuse_unknown(Binding *binding)
{
    g_autoptr(GList) names = binding->raw != NULL ? json_object_get_members(binding->raw) : NULL;

    for (GList *item = names; item != NULL; item = item->next) {
        const char *name = item->data;
        if (g_hash_table_contains(binding->used, name)) {
            continue;
        }
        g_autofree char *near = api_param_nearest(binding->args->params, name);
        g_autofree char *why = near != NULL
                                   ? g_strdup_printf("%s (did you mean '%s'?)", unknown, near)
                                   : g_strdup(unknown);
        blame(binding, name, why);
    }
}

static void
check_requires(Binding *binding)
{
    for (const ApiParam *param = binding->args->params; param != NULL && param->field != NULL;
         param++) {
        if (param->requires != NULL
            && g_hash_table_contains(binding->args->given, api_param_name(param))
            && !g_hash_table_contains(binding->args->given, param->requires)) {
            g_autofree char *why =
                g_strdup_printf("missing property required by '%s'", api_param_name(param));
            blame(binding, param->requires, why);
        }
    }
}

ApiArgs *
api_bind_partly(const ApiParam *params, JsonObject *raw, ApiOrigin origin, const char *node,
                GError **error)
{
    ApiArgs *args = g_new0(ApiArgs, 1);
    g_autoptr(GHashTable) used = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    g_autoptr(GError) cause = NULL;
    Binding binding = { .args = args,
                        .raw = raw,
                        .origin = origin,
                        .node = node,
                        .used = used,
                        .error = &cause,
                        .ok = true };

    args->params = params;
    args->data = g_malloc0(params != NULL && params->args_size > 0 ? params->args_size : 1);
    args->given = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    args->texts = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    /* Splices last: they must not take what a parameter of its own is there for. */
    for (int splices = 0; splices <= 1; splices++) {
        for (const ApiParam *param = params; param != NULL && param->field != NULL; param++) {
            if ((param->kind == API_SPLICE) != splices) {
                continue;
            }
            if (param->kind == API_SPLICE) {
                bind_splice(&binding, param);
            } else if (param->refused) {
                bind_refused(&binding, param);
            } else if (param->kind == API_FAMILY) {
                bind_family(&binding, param);
            } else if (param->kind == API_ARRAY) {
                bind_array(&binding, param);
            } else {
                bind_scalar(&binding, param);
            }
        }
    }
    refuse_unknown(&binding);
    check_requires(&binding);
    if (!binding.ok) {
        g_propagate_error(error, g_steal_pointer(&cause));
    }
    return args;
}

ApiArgs *
api_bind(const ApiParam *params, JsonObject *raw, ApiOrigin origin, const char *node,
         GError **error)
{
    g_autoptr(GError) cause = NULL;
    g_autoptr(ApiArgs) args = api_bind_partly(params, raw, origin, node, &cause);

    if (cause != NULL) {
        g_propagate_error(error, g_steal_pointer(&cause));
        return NULL;
    }
    return g_steal_pointer(&args);
}

void
api_args_free(ApiArgs *args)
{
    if (args == NULL) {
        return;
    }
    for (const ApiParam *param = args->params; param != NULL && param->field != NULL; param++) {
        void *field = (char *)args->data + param->offset;
        if (param->c_type == 's') {
            g_free(*(char **)field);
        } else if (param->c_type == 'h' && *(GHashTable **)field != NULL) {
            g_hash_table_unref(*(GHashTable **)field);
        } else if (param->kind == API_FAMILY && *(char ***)field != NULL) {
            char **slots = *(char ***)field;
            for (int i = 0; i <= (param->has_max ? (int)param->max : 0); i++) {
                g_free(slots[i]);
            }
            g_free(slots);
        } else if (param->c_type == 'v') {
            g_strfreev(*(char ***)field);
        }
    }
    g_free(args->data);
    g_hash_table_unref(args->given);
    g_hash_table_unref(args->texts);
    g_free(args);
}
