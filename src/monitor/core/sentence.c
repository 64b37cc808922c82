#include "monitor/core/sentence.h"
#include <inttypes.h>
#include <string.h>

typedef struct {
    const char *prefix, *separator, *last_separator;
} Style;

static const Style styles[] = {
    { "or ", ", ", " or " }, { "words ", " ", " " }, { "commas ", ",", "," },
    { "shell ", " ", " " },  { "", ", ", " and " },
};

char *
sentence_age(int64_t age_s)
{
    enum : int64_t { MINUTE_S = 60, HOUR_S = 3600, DAY_S = 86400 };

    return age_s < 2 * MINUTE_S ? g_strdup_printf("%" PRId64 " s", MAX(age_s, 0))
           : age_s < 2 * HOUR_S ? g_strdup_printf("%" PRId64 " min", age_s / MINUTE_S)
           : age_s < 2 * DAY_S  ? g_strdup_printf("%" PRId64 " h", age_s / HOUR_S)
                                : g_strdup_printf("%" PRId64 " d", age_s / DAY_S);
}

/* Returns: (transfer full): the fact @name as texts; none if it is absent */
static GPtrArray *
values_of(JsonObject *facts, const char *name)
{
    JsonNode *fact = json_object_get_member(facts, name);
    JsonArray *list = q_json_array(facts, name);
    guint count = list != nullptr ? json_array_get_length(list) : fact != nullptr;
    GPtrArray *values = g_ptr_array_new_with_free_func(g_free);

    for (guint i = 0; i < count; i++) {
        JsonNode *value = list != nullptr ? json_array_get_element(list, i) : fact;

        g_ptr_array_add(values, json_node_get_value_type(value) == G_TYPE_STRING
                                    ? json_node_dup_string(value)
                                : g_str_equal(name, "age") ? sentence_age(json_node_get_int(value))
                                                           : q_json_text(value, Q_JSON_COMPACT));
    }
    return values;
}

static void
append_values(GString *out, const GPtrArray *values, const Style *style)
{
    for (guint i = 0; i < values->len; i++) {
        const char *value = values->pdata[i];
        bool is_quoted = g_str_equal(style->prefix, "shell ")
                         && value[strspn(value, G_CSET_a_2_z G_CSET_A_2_Z G_CSET_DIGITS "-_./:@")];
        g_autofree char *quoted = is_quoted ? g_shell_quote(value) : nullptr;

        g_string_append(out, i == 0                ? ""
                             : i + 1 < values->len ? style->separator
                                                   : style->last_separator);
        g_string_append(out, quoted ?: value);
    }
}

/* @gap: what stands between the braces. Returns: whether its fact is there */
static bool
fill_gap(GString *out, const char *gap, JsonObject *facts)
{
    const Style *style = styles;

    while (!g_str_has_prefix(gap, style->prefix)) {
        style++;
    }
    const char *start = gap + strlen(style->prefix) + (*gap == '?');
    const char *rest = start + strcspn(start, "=:");
    g_autofree char *name = g_strndup(start, (gsize)(rest - start));
    g_autoptr(GPtrArray) values = values_of(facts, name);

    if (values->len == 0 || *gap == '?') {
        return values->len > 0;
    }
    if (*rest == '=') {
        return g_str_equal(values->pdata[0], rest + 1);
    }
    if (*rest == ':') {
        g_auto(GStrv) words = g_strsplit(rest + 1, "|", 2);
        bool is_one = q_json_array(facts, name) != nullptr ? values->len == 1
                                                           : q_json_int(facts, name, 0) == 1;

        g_string_append(out, words[!is_one]);
    } else {
        append_values(out, values, style);
    }
    return true;
}

/* Moves @at to the first of @ends outside of braces and brackets. Returns: whether no fact lacks */
static bool
fill(GString *out, const char **at, const char *ends,
     JsonObject *facts) // NOLINT(misc-no-recursion)
{
    bool is_complete = true;

    for (; strchr(ends, **at) == nullptr; ++*at) {
        if (**at == '{') {
            g_autofree char *gap = g_strndup(*at + 1, strcspn(*at + 1, "}"));

            is_complete = fill_gap(out, gap, facts) && is_complete;
            *at += strlen(gap) + 1;
        } else if (**at == '[') {
            for (bool is_chosen = false; **at != ']';) {
                gsize length = out->len;

                g_assert(**at != '\0');
                ++*at;
                if (fill(out, at, "|]", facts) && !is_chosen) {
                    is_chosen = true;
                } else {
                    g_string_truncate(out, length);
                }
            }
        } else {
            g_string_append_c(out, **at);
        }
    }
    return is_complete;
}

char *
sentence_make(const char *template, JsonObject *facts)
{
    GString *out = g_string_new(nullptr);
    bool is_made = template != nullptr && fill(out, &template, "", facts) && out->len > 0;

    return g_string_free(out, !is_made);
}
