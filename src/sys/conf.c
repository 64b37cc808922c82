#include "sys/conf.h"
#include <string.h>
#include "base/text_lines.h"
#include "sys/file.h"
#include "sys/log.h"
#include "sys/paths.h"
#include "sys/text_file.h"

enum { CONF_MAX_BYTES = 1024 * 1024 };

/* GKeyFile takes nothing of a file with one line that it does not know. */
static void
drop_strange(char **lines)
{
    for (int i = 0; lines[i] != NULL; i++) {
        const char *line = g_strstrip(lines[i]);

        if (*line != '\0' && *line != '#' && *line != '[' && strchr(line, '=') == NULL) {
            q_warn("%s, line %d: expected KEY=VALUE, found '%s'", Q_CONF_FILE, i + 1, line);
            lines[i][0] = '\0';
        }
    }
}

/* Read anew at each call: settings are asked for at starts only, and tests change them. */
static GKeyFile *
load(void)
{
    GKeyFile *file = g_key_file_new();
    g_autoptr(GError) error = NULL, unreadable = NULL;
    g_autofree char *text = q_file_read_utf8(Q_CONF_FILE, CONF_MAX_BYTES, &unreadable);
    g_auto(GStrv) lines = q_text_lines(text);

    if (g_error_matches(unreadable, Q_ERROR, Q_ERROR_INVALID)) {
        q_warn("using defaults, because %s", unreadable->message);
    }
    drop_strange(lines);
    g_autofree char *plain = g_strjoinv("\n", lines);
    if (!g_key_file_load_from_data(file, plain, strlen(plain), G_KEY_FILE_NONE, &error)) {
        q_warn("%s: %s; using defaults", Q_CONF_FILE, error->message);
    }
    return file;
}

char *
q_conf_string(const char *group, const char *key, const char *fallback)
{
    g_autoptr(GKeyFile) file = load();
    char *value = g_key_file_get_string(file, group, key, NULL);

    return value != NULL ? value : g_strdup(fallback);
}

int64_t
q_conf_int(const char *group, const char *key, int64_t fallback)
{
    g_autoptr(GKeyFile) file = load();
    g_autoptr(GError) error = NULL;
    int64_t value = g_key_file_get_int64(file, group, key, &error);

    return error == NULL ? value : fallback;
}

bool
q_conf_bool(const char *group, const char *key, bool fallback)
{
    g_autoptr(GKeyFile) file = load();
    g_autoptr(GError) error = NULL;
    bool value = g_key_file_get_boolean(file, group, key, &error);

    return error == NULL ? value : fallback;
}
