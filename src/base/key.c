#include "base/key.h"
#include <string.h>
#include "base/section_config.h"
#include "base/text_lines.h"

const QKey *
q_key_find(const QKey *keys, const char *type, const char *name)
{
    for (const QKey *key = keys; key->name != nullptr; key++) {
        if (strcmp(key->name, name) == 0 && (type == nullptr || q_key_is_of(key, type))) {
            return key;
        }
    }
    return nullptr;
}

bool
q_key_is_of(const QKey *key, const char *type)
{
    return key->types == nullptr || q_is_word_of(key->types, type);
}

bool
q_key_is_required(const QKey *key, const char *type)
{
    return key->required != nullptr && q_is_word_of(key->required, type);
}

char *
q_key_names(const QKey *keys, const char *more)
{
    GString *names = g_string_new(more);

    for (const QKey *key = keys; key->name != nullptr; key++) {
        g_string_append(g_string_append_c(names, ' '), key->name);
    }
    return g_string_free(names, FALSE);
}

/* Returns: (transfer full) (nullable): what was expected instead of @value */
static char *
expected_instead(const QKey *key, const char *value)
{
    int64_t max = key->max != 0 ? (int64_t)key->max : G_MAXINT;
    char *end;
    bool on;

    if (key->is_valid != nullptr) {
        return key->is_valid(value) ? nullptr : g_strdup(key->expected);
    }
    if (key->kind == Q_KEY_BOOL && !q_parse_bool(value, &on)) {
        return g_strdup("0 or 1");
    }
    if (key->kind == Q_KEY_INT
        && !g_ascii_string_to_signed(value, 10, (int64_t)key->min, max, nullptr, nullptr)) {
        return g_strdup_printf("a number from %.0f to %" G_GINT64_FORMAT, key->min, max);
    }
    /* The reader replaces a larger number by the maximum. */
    if (key->kind == Q_KEY_NUMBER && !(g_ascii_strtod(value, &end) >= key->min && *end == '\0')) {
        return g_strdup_printf("a number from %g", key->min);
    }
    g_autofree char *words =
        key->values != nullptr ? g_strjoinv(" ", (char **)key->values) : g_strdup(key->words);
    if (words != nullptr && !q_is_word_of(words, value)) {
        return g_strdup_printf("one of: %s", words);
    }
    return key->pattern == nullptr || q_matches(key->pattern, value)
               ? nullptr
               : g_strdup_printf("a value that matches the regex pattern (%s)", key->doc);
}

static bool
check_element(const QKey *key, const char *value, GError **error)
{
    g_autofree char *expected = expected_instead(key, value);
    g_autofree char *excerpt = expected != nullptr ? q_text_excerpt(value) : nullptr;

    return expected == nullptr
           || q_set_error(error, Q_ERROR_INVALID, "expected %s, got '%s'", expected,
                          key->secret ? "***" : excerpt);
}

bool
q_key_check(const QKey *key, const char *value, GError **error)
{
    g_auto(GStrv) parts = key->kind == Q_KEY_LINES ? g_strsplit(value, "\n", -1)
                          : key->kind == Q_KEY_LIST || key->kind == Q_KEY_SET ? q_split_list(value)
                                                                              : nullptr;

    if (parts == nullptr || parts[0] == nullptr) {
        return check_element(key, value, error);
    }
    for (char **part = parts; *part != nullptr; part++) {
        if (!check_element(key, *part, error)) {
            return false;
        }
    }
    return true;
}
