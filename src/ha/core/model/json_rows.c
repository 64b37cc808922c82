#include "ha/core/model/json_rows.h"
#include <string.h>

typedef struct {
    const char *begin, *end;
} Span;

typedef struct {
    const char *own_key;
    HaRowFunc func;
    gpointer data;
    GHashTable *parsed; /* text -> JsonObject */
    GString *name, *own, *common;
} Scan;

/* Returns: what follows the string at @at; NULL: it has no end */
static const char *
skip_string(const char *at)
{
    for (at++; *at != '"'; at++) {
        at += *at == '\\';
        if (*at == '\0') {
            return NULL;
        }
    }
    return at + 1;
}

/* Returns: the comma or bracket after the value at @at, or NULL. The value is not validated. */
static const char *
skip_value(const char *at)
{
    int depth = 0;

    while (at != NULL && *at != '\0') {
        bool closes = *at == '}' || *at == ']';

        if (depth == 0 && (closes || *at == ',')) {
            return at;
        }
        depth += (*at == '{' || *at == '[') - closes;
        at = *at == '"' ? skip_string(at) : at + 1;
    }
    return NULL;
}

/* Returns: what follows the string at @at; NULL: it is no string, or needs decoding */
static const char *
plain_string(const char *at, Span *content)
{
    if (*at != '"') {
        return NULL;
    }
    content->begin = ++at;
    while (*at >= ' ' && *at <= '~' && *at != '"' && *at != '\\') {
        at++;
    }
    content->end = at;
    return *at == '"' ? at + 1 : NULL;
}

/* @at: (inout): the brace or comma before a member, then what follows its value */
static bool
next_member(const char **at, Span *name, Span *value)
{
    const char *colon = plain_string(*at + 1, name);

    if (colon == NULL || *colon != ':') {
        return false;
    }
    value->begin = colon + 1;
    *at = value->end = skip_value(value->begin);
    return value->end != NULL && **at != ']';
}

static bool
span_is(Span span, const char *text)
{
    return (size_t)(span.end - span.begin) == strlen(text)
           && memcmp(span.begin, text, strlen(text)) == 0;
}

static const char *
span_text(GString *buffer, Span span)
{
    return g_string_append_len(g_string_truncate(buffer, 0), span.begin, span.end - span.begin)
        ->str;
}

static bool
take_own(Scan *scan, Span value, const char **own)
{
    Span content;

    if (plain_string(value.begin, &content) != value.end) {
        return false;
    }
    *own = span_text(scan->own, content);
    return true;
}

/* Returns: (nullable): the object whose text is in @scan->common */
static JsonObject *
parse_common(Scan *scan)
{
    JsonObject *common = g_hash_table_lookup(scan->parsed, scan->common->str);

    if (common == NULL) {
        common = q_json_parse_object(scan->common->str, (gssize)scan->common->len, NULL);
        if (common != NULL) {
            g_hash_table_insert(scan->parsed, g_strdup(scan->common->str), common);
        }
    }
    return common;
}

static bool
scan_row(Scan *scan, Span name, Span row)
{
    const char *at = row.begin, *own = NULL;
    Span key, value;

    if (*at != '{') {
        return false;
    }
    g_string_assign(scan->common, "{");
    while (*at != '}') {
        if (!next_member(&at, &key, &value)) {
            return false;
        }
        if (!span_is(key, scan->own_key)) {
            if (scan->common->len > 1) {
                g_string_append_c(scan->common, ',');
            }
            g_string_append_len(scan->common, key.begin - 1, value.end - key.begin + 1);
        } else if (!take_own(scan, value, &own)) {
            return false;
        }
    }
    g_string_append_c(scan->common, '}');
    JsonObject *common = at + 1 == row.end ? parse_common(scan) : NULL;
    return common != NULL && scan->func(span_text(scan->name, name), common, own, scan->data);
}

/* [COMMON,{NAME:OWN,…}]. Returns: what follows it, or NULL */
static const char *
scan_group(Scan *scan, const char *at)
{
    Span name, value = { at + 1, *at == '[' ? skip_value(at + 1) : NULL };

    if (value.end == NULL || strncmp(value.end, ",{", 2) != 0) {
        return NULL;
    }
    span_text(scan->common, value);
    JsonObject *common = parse_common(scan);
    at = value.end + 1;
    while (*at != '}') {
        const char *own = NULL;

        if (common == NULL || !next_member(&at, &name, &value) || !take_own(scan, value, &own)
            || !scan->func(span_text(scan->name, name), common, own, scan->data)) {
            return NULL;
        }
    }
    return at[1] == ']' ? at + 2 : NULL;
}

static bool
scan_groups(Scan *scan, Span groups)
{
    const char *at = groups.begin;

    do {
        at = scan_group(scan, at + 1);
    } while (at != NULL && *at == ',');
    return at != NULL && *at == ']' && at + 1 == groups.end;
}

static bool
scan_rows(Scan *scan, Span rows)
{
    const char *at = rows.begin;
    Span name, value;

    if (*at != '{') {
        return false;
    }
    while (*at != '}') {
        if (!next_member(&at, &name, &value)) {
            return false;
        }
        bool is_grouped = span_is(name, "groups") && *value.begin == '[';
        if (is_grouped ? !scan_groups(scan, value) : !scan_row(scan, name, value)) {
            return false;
        }
    }
    return at + 1 == rows.end;
}

static bool
find_member(const char *at, const char *member, Span *found)
{
    Span name, value;
    int count = 0;

    if (*at != '{') {
        return false;
    }
    while (*at != '}') {
        if (!next_member(&at, &name, &value)) {
            return false;
        }
        if (span_is(name, member)) {
            *found = value;
            count++;
        }
    }
    return count == 1;
}

char *
ha_json_rows_scan(const char *text, const char *member, const char *own_key, HaRowFunc func,
                  gpointer data)
{
    Span rows = { NULL, NULL };

    if (text == NULL || !find_member(text, member, &rows)) {
        return NULL;
    }
    g_autoptr(GHashTable) parsed =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, (GDestroyNotify)json_object_unref);
    g_autoptr(GString) name = g_string_new(NULL), own = g_string_new(NULL);
    g_autoptr(GString) common = g_string_new(NULL);
    Scan scan = { own_key, func, data, parsed, name, own, common };

    return scan_rows(&scan, rows)
               ? g_strdup_printf("%.*s{}%s", (int)(rows.begin - text), text, rows.end)
               : NULL;
}
