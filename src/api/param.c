#include "api/param.h"
#include <string.h>

enum { FAMILY_MAX_DIGITS = 3, SUGGEST_DISTANCE = 3 };

/* clang-format off */
static const struct {
    const char *name;   /* as the published schema says */
    const char *format; /* that the kind implies */
} kinds[] = {
    [API_NULL]    = { "null" },
    [API_STRING]  = { "string" },
    [API_BOOLEAN] = { "boolean" },
    [API_INTEGER] = { "integer" },
    [API_NUMBER]  = { "number" },
    [API_NODE]    = { "string", "pve-node" },
    [API_VMID]    = { "integer" },
    [API_STORAGE] = { "string", "pve-storage-id" },
    [API_ENUM]    = { "string" },
    [API_LIST]    = { "string" },
    [API_ARRAY]   = { "array" },
    [API_TEXT]    = { "string" },
    [API_DIGEST]  = { "string" },
    [API_KIB_S]   = { "integer" },
    [API_FAMILY]  = { "string" },
    [API_SPLICE]  = { "object" },
    [API_UPID]    = { "string" },
    [API_OBJECT]  = { "object" },
    [API_ROWS]    = { "array" },
    [API_STRINGS] = { "array" },
    [API_ANY]     = { "any" },
};
/* clang-format on */

const char *
api_kind_name(ApiKind kind)
{
    return kinds[kind].name;
}

const ApiColumn *
api_method_columns(const ApiMethod *method)
{
    return method->get_columns != NULL ? method->get_columns() : method->columns;
}

const char *
api_param_name(const ApiParam *param)
{
    return param->as != NULL ? param->as : param->field;
}

char **
api_param_values(const ApiParam *param)
{
    return param->words != NULL ? g_strsplit(param->words, " ", -1)
                                : g_strdupv((char **)param->values);
}

const char *
api_param_format(const ApiParam *param)
{
    return param->format != NULL ? param->format : kinds[param->kind].format;
}

/* ------------------------------------------------------------------ who takes a name */

/* "net12" for the family "net": 12; -1: none of it. */
static int
family_index(const ApiParam *param, const char *family, const char *name)
{
    if (!g_str_has_prefix(name, family)) {
        return -1;
    }
    const char *digits = name + strlen(family);
    size_t count = strlen(digits);
    if (count == 0 || count > FAMILY_MAX_DIGITS || strspn(digits, "0123456789") != count
        || (count > 1 && digits[0] == '0')) {
        return -1;
    }
    int index = (int)g_ascii_strtoll(digits, NULL, 10);
    return index <= (param->has_max ? (int)param->max : 0) ? index : -1;
}

/* "scsi[n]" or kind API_FAMILY: a family; its bare name in @bare. */
static bool
spliced_family(const ApiParam *row, char **bare)
{
    const char *name = api_param_name(row);

    if (row->kind != API_FAMILY) {
        return false;
    }
    *bare = g_strndup(name, strcspn(name, "["));
    return true;
}

static bool
describe_key(const QKey *key, size_t n, ApiParam *row)
{
    static const ApiKind key_kinds[] = {
        [Q_KEY_STRING] = API_STRING, [Q_KEY_BOOL] = API_BOOLEAN, [Q_KEY_INT] = API_INTEGER,
        [Q_KEY_NUMBER] = API_NUMBER, [Q_KEY_ENUM] = API_ENUM,    [Q_KEY_TEXT] = API_TEXT,
        [Q_KEY_LIST] = API_LIST,     [Q_KEY_SET] = API_LIST,     [Q_KEY_LINES] = API_NULL,
    };

    while (key->name != NULL && (key->doc == NULL || n-- > 0)) {
        key++;
    }
    bool is_plain_list = key_kinds[key->kind] == API_LIST && key->format == NULL;
    *row = (ApiParam){
        .field = key->name,
        .doc = key->doc,
        .kind = is_plain_list ? API_STRING : key_kinds[key->kind],
        .optional = true,
        .def = key->standard,
        .has_min = key->has_min,
        .has_max = key->max != 0,
        .min = key->min,
        .max = key->max,
        .max_length = key->max_length,
        .pattern = key->pattern,
        .values = key->values,
        .words = key->words,
        .format = is_plain_list ? "string-list" : key->format,
        .doc_type = key->doc_type,
        .secret = key->secret,
        .properties = key->properties,
        .since = key->since,
        .new_values = key->new_values,
        .check = key->check,
    };
    return key->name != NULL;
}

static bool
splice_row(const ApiSplice *splice, size_t n, ApiParam *row)
{
    *row = (ApiParam){ 0 };
    return splice->keys != NULL ? describe_key(splice->keys, n, row) : splice->describe(n, row);
}

bool
api_param_row(const ApiParam *param, size_t n, ApiParam *row)
{
    if (param->kind != API_SPLICE) {
        *row = *param;
        return n == 0;
    }
    return splice_row(param->splice, n, row);
}

bool
api_splice_takes(const ApiSplice *splice, const char *name, ApiParam *found)
{
    for (size_t n = 0;; n++) {
        ApiParam row;
        g_autofree char *bare = NULL;
        if (!splice_row(splice, n, &row)) {
            return false;
        }
        bool fits = spliced_family(&row, &bare) ? family_index(&row, bare, name) >= 0
                                                : strcmp(api_param_name(&row), name) == 0;
        if (fits) {
            *found = row;
            return true;
        }
    }
}

bool
api_param_for(const ApiParam *params, const char *name, ApiParam *found)
{
    for (const ApiParam *param = params; param != NULL && param->field != NULL; param++) {
        if (param->kind == API_SPLICE) {
            if (api_splice_takes(param->splice, name, found)) {
                return true;
            }
            continue;
        }
        bool fits = param->kind == API_FAMILY
                        ? family_index(param, api_param_name(param), name) >= 0
                        : strcmp(api_param_name(param), name) == 0;
        if (fits) {
            *found = *param;
            return true;
        }
    }
    return false;
}

/* ------------------------------------------------------------------ who nearly does */

static int
distance(const char *a, const char *b)
{
    size_t width = strlen(b);
    g_autofree int *row = g_new(int, width + 1);

    for (size_t j = 0; j <= width; j++) {
        row[j] = (int)j;
    }
    for (size_t i = 1; a[i - 1] != '\0'; i++) {
        int diagonal = row[0];
        row[0] = (int)i;
        for (size_t j = 1; j <= width; j++) {
            int above = row[j];
            int change = diagonal + (a[i - 1] != b[j - 1]);
            row[j] = MIN(change, MIN(above, row[j - 1]) + 1);
            diagonal = above;
        }
    }
    return row[width];
}

/* The name that a row would have to be called by; of a family its range. */
static char *
spoken_name(const ApiParam *row)
{
    const char *name = api_param_name(row);

    return row->kind == API_FAMILY && row->has_max
               ? g_strdup_printf("%s0' to '%s%d", name, name, (int)row->max)
               : g_strdup(name);
}

static void
nearest(const char *name, const ApiParam *row, int *best, char **which)
{
    const char *candidate = api_param_name(row);
    int far = strlen(candidate) < 64 && strlen(name) < 64 ? distance(name, candidate) : G_MAXINT;

    if (far < *best && far < (int)strlen(name)) {
        *best = far;
        g_free(*which);
        *which = spoken_name(row);
    }
}

char *
api_param_nearest(const ApiParam *params, const char *name)
{
    int best = SUGGEST_DISTANCE;
    char *which = NULL;

    for (const ApiParam *param = params; param != NULL && param->field != NULL; param++) {
        ApiParam row;
        for (size_t n = 0; api_param_row(param, n, &row); n++) {
            nearest(name, &row, &best, &which);
        }
    }
    return which;
}
