#include "api/version_gate.h"
#include "api/param.h"
#include "base/sorted.h"
#include "cfs/client/cluster_version.h"

typedef struct {
    int version;
    char *what;
} Need;

/* @what: (transfer full) */
static void
raise_need(Need *need, int version, char *what)
{
    if (version > need->version) {
        g_free(need->what);
        *need = (Need){ version, what };
    } else {
        g_free(what);
    }
}

static bool
is_new_value(const ApiParam *param, const char *value)
{
    if (value == NULL) {
        return true;
    }
    return param->new_values != NULL ? q_is_word_of(param->new_values, value)
                                     : g_strcmp0(value, param->def) != 0;
}

/* An older node reports an unknown key as invalid, whatever its value. */
static void
add_properties(Need *need, const char *name, const QPropertyRow *rows, const char *value)
{
    g_autoptr(QPropertyString) parsed = NULL;

    for (const QPropertyRow *row = rows; row->name != NULL; row++) {
        if (row->since == 0) {
            continue;
        }
        if (parsed == NULL) {
            parsed = q_property_string_parse(rows, value, Q_PROPERTY_LENIENT, NULL);
        }
        if (parsed != NULL && q_property_get(parsed, row->name, NULL) != NULL) {
            raise_need(need, row->since, g_strdup_printf("the key '%s' of '%s'", row->name, name));
        }
    }
}

/* @value: NULL for a list */
static void
add_value(Need *need, const ApiParam *param, const char *name, const char *value)
{
    if (param->since != 0 && is_new_value(param, value)) {
        raise_need(need, param->since,
                   value != NULL && !param->secret
                       ? g_strdup_printf("the option '%s %s'", name, value)
                       : g_strdup_printf("the option '%s'", name));
    }
    if (param->properties != NULL && value != NULL) {
        add_properties(need, name, param->properties, value);
    }
}

static void
add_splice(Need *need, const ApiSplice *splice, GHashTable *values)
{
    g_autoptr(GPtrArray) names = q_sorted_keys(values);
    ApiParam row;

    for (guint i = 0; i < names->len; i++) {
        if (api_splice_takes(splice, names->pdata[i], &row)) {
            add_value(need, &row, names->pdata[i], g_hash_table_lookup(values, names->pdata[i]));
        }
    }
}

int
api_version_needed(const ApiMethod *method, const ApiArgs *args, char **what)
{
    Need need = { method->since, method->since != 0 ? g_strdup("this command") : NULL };

    for (const ApiParam *param = method->params; param != NULL && param->field != NULL; param++) {
        const char *name = api_param_name(param);

        if (param->kind == API_SPLICE) {
            GHashTable *values = G_STRUCT_MEMBER(GHashTable *, args->data, param->offset);

            if (values != NULL) {
                add_splice(&need, param->splice, values);
            }
        } else if (g_hash_table_contains(args->given, name)) {
            add_value(&need, param, name, g_hash_table_lookup(args->texts, name));
        }
    }
    *what = need.what;
    return need.version;
}

bool
api_version_check(ApiCall *call, const ApiArgs *args, GError **error)
{
    g_autofree char *what = NULL;
    int version = api_version_needed(call->method, args, &what);

    if (version == 0) {
        return true;
    }
    CfsClient *cfs = api_cfs(call, error);
    return cfs != NULL && cluster_version_require(cfs, version, what, error);
}
