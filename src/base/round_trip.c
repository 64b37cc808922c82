#include "base/round_trip.h"
#include <string.h>
#include "base/text_lines.h"

/* Returns: the first character of @text that does not print as itself, or 0 */
static gunichar
first_invisible(const char *text)
{
    for (const char *at = text; *at != '\0'; at = g_utf8_next_char(at)) {
        gunichar c = g_utf8_get_char(at);

        if (c != ' ' && (!g_unichar_isprint(c) || g_unichar_isspace(c))) {
            return c;
        }
    }
    return 0;
}

static char *
likely_cause(const char *value)
{
    if (!g_utf8_validate(value, -1, NULL)) {
        return g_strdup("it is not UTF-8");
    }
    if (strpbrk(value, "\r\n") != NULL) {
        return g_strdup("it contains a line break");
    }
    gunichar c = first_invisible(value);
    if (c != 0) {
        return g_strdup_printf("it contains the invisible character U+%04X", c);
    }
    return g_strdup(value[0] == ' ' || g_str_has_suffix(value, " ")
                        ? "it begins or ends with a space"
                        : "it would be read back as a different value");
}

bool
q_round_trip_refuse(GError **error, const char *key, const char *value)
{
    g_autofree char *cause = likely_cause(value != NULL ? value : "");
    g_autofree char *name = key != NULL ? g_strescape(key, NULL) : NULL;

    return name != NULL ? q_set_error(error, Q_ERROR_INVALID, "cannot store '%s': %s", name, cause)
                        : q_set_error(error, Q_ERROR_INVALID, "cannot store this value: %s", cause);
}

bool
q_line_round_trips(const char *key, const char *line, GError **error)
{
    g_autofree char *text = g_strconcat(line, "\n", NULL);
    g_auto(GStrv) lines = q_text_lines(text);

    return strcmp(lines[0], line) == 0 || q_round_trip_refuse(error, key, line);
}

/* ------------------------------------------------------------------ section files */

static bool
same_values(const QSection *wanted, const QSection *section, const QSection *other, GError **error)
{
    g_autoptr(GPtrArray) keys = q_section_keys(section);

    for (guint i = 0; i < keys->len; i++) {
        const char *key = keys->pdata[i];

        if (g_strcmp0(q_section_get(section, key, NULL), q_section_get(other, key, NULL)) != 0) {
            return q_round_trip_refuse(error, key, q_section_get(wanted, key, NULL));
        }
    }
    return true;
}

static bool
same_section(const QSection *wanted, const QSection *read, GError **error)
{
    if (read == NULL || strcmp(q_section_type(wanted), q_section_type(read)) != 0
        || strcmp(q_section_id(wanted), q_section_id(read)) != 0) {
        return q_round_trip_refuse(error, q_section_id(wanted), q_section_id(wanted));
    }
    return same_values(wanted, wanted, read, error) && same_values(wanted, read, wanted, error);
}

char *
q_section_config_checked_text(const QSectionConfig *config, GError **error)
{
    g_autofree char *text = q_section_config_text(config);
    g_autoptr(QSectionConfig) parsed = q_section_config_parse(text);
    const GPtrArray *wanted = q_section_config_sections(config);
    const GPtrArray *read = q_section_config_sections(parsed);

    for (guint i = 0; i < wanted->len; i++) {
        if (!same_section(wanted->pdata[i], i < read->len ? read->pdata[i] : NULL, error)) {
            return NULL;
        }
    }
    if (read->len > wanted->len) {
        q_round_trip_refuse(error, q_section_id(read->pdata[wanted->len]), NULL);
        return NULL;
    }
    return g_steal_pointer(&text);
}
