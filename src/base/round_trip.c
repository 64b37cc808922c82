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
