#include "guest/core/node_config.h"
#include <string.h>
#include "base/text_lines.h"
#include "guest/core/balloon.h"
#include "guest/core/config.h"

int
node_config_number(const char *text, const char *key, int max)
{
    g_autofree char *value = q_text_option(text, key);
    guint64 number;

    return value != NULL && g_ascii_string_to_unsigned(value, 10, 0, max, &number, NULL)
               ? (int)number
               : -1;
}

bool
node_config_domain_is_valid(const char *name)
{
    return g_regex_match_simple("^[A-Za-z0-9][A-Za-z0-9_.-]{0,62}\\z", name, G_REGEX_RAW, 0);
}

char *
node_config_domain(const char *text)
{
    g_autofree char *name = q_text_option(text, NODE_CONFIG_DOMAIN);

    return name != NULL && node_config_domain_is_valid(name) ? g_steal_pointer(&name) : NULL;
}

char *
node_config_description(const char *text)
{
    g_auto(GStrv) lines = q_text_lines(text);
    g_autoptr(GString) encoded = g_string_new(NULL);

    for (char **line = lines; *line != NULL; line++) {
        if (**line == '#') {
            g_string_append_printf(encoded, "%s\n", *line + 1);
        }
    }
    if (encoded->len <= 1) {
        return NULL;
    }
    return guest_decode_text(g_string_truncate(encoded, encoded->len - 1)->str);
}

static void
append_description(GString *out, const char *description)
{
    g_auto(GStrv) lines = g_strsplit(description, "\n", -1);

    for (char **line = lines; *line != NULL; line++) {
        g_autofree char *encoded = guest_encode_text(*line);
        /* The parser drops blanks at the end of a line. */
        bool ends_in_blank = g_str_has_suffix(encoded, " ");

        g_string_append_printf(out, "#%.*s%s\n", (int)strlen(encoded) - ends_in_blank, encoded,
                               ends_in_blank ? "%20" : "");
    }
}

static bool
is_line_of(const char *line, const char *key)
{
    g_autofree char *name = g_strdup(line);

    if (*line == '#') {
        return strcmp(key, "description") == 0;
    }
    return q_text_option_split(name) != NULL && q_text_key_equal(name, key);
}

char *
node_config_with(const char *text, const char *key, const char *value)
{
    g_auto(GStrv) lines = q_text_lines(text);
    GString *out = g_string_new(NULL);
    bool is_set = value != NULL && *value != '\0';
    bool is_description = strcmp(key, "description") == 0;

    if (is_set && is_description) {
        append_description(out, value);
    }
    for (char **line = lines; *line != NULL; line++) {
        if (**line != '\0' && !is_line_of(*line, key)) {
            g_string_append_printf(out, "%s\n", *line);
        }
    }
    if (is_set && !is_description) {
        g_string_append_printf(out, "%s: %s\n", key, value);
    }
    return g_string_free(out, FALSE);
}

const NodeOption node_options[] = {
    { "description" },
    { GUEST_BALLOON_TARGET, 100 },
    { NODE_CONFIG_ONBOOT_DELAY, NODE_CONFIG_ONBOOT_DELAY_MAX_S },
    { NODE_CONFIG_DOMAIN },
};

const NodeOption *
node_option_find(const char *key)
{
    for (size_t i = 0; i < NODE_OPTIONS; i++) {
        if (q_text_key_equal(node_options[i].key, key)) {
            return &node_options[i];
        }
    }
    return NULL;
}

/* Returns: (transfer full) (nullable): why @line is ignored */
static char *
line_problem(const char *line)
{
    g_autofree char *key = g_strdup(line);

    if (q_text_option_split(key) == NULL) {
        return *key == '\0' || *key == '#' ? NULL : g_strdup("expected 'KEY: VALUE'");
    }
    const NodeOption *option = node_option_find(key);
    if (option != NULL && strcmp(option->key, NODE_CONFIG_DOMAIN) == 0) {
        g_autofree char *domain = node_config_domain(line);

        return domain == NULL ? g_strdup("expected " NODE_CONFIG_DOMAIN_RULE) : NULL;
    }
    if (option == NULL || option->max == 0) {
        return g_strdup("the option is not supported");
    }
    return node_config_number(line, key, option->max) < 0
               ? g_strdup_printf("expected a number from 0 to %d", option->max)
               : NULL;
}

GPtrArray *
node_config_problems(const char *text)
{
    GPtrArray *problems = g_ptr_array_new_with_free_func(g_free);
    g_auto(GStrv) lines = q_text_lines(text);

    for (int i = 0; lines[i] != NULL; i++) {
        g_autofree char *excerpt = q_text_excerpt(g_strchug(lines[i]));
        g_autofree char *problem = line_problem(lines[i]);

        if (problem != NULL) {
            g_ptr_array_add(
                problems, g_strdup_printf("line %d: '%s' is ignored: %s", i + 1, excerpt, problem));
        }
    }
    return problems;
}
