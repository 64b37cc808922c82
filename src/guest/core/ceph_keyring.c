#include "guest/core/ceph_keyring.h"
#include <string.h>

/* Source: Ceph's documentation, "Configuring Ceph" and "Cephx Config Reference". */
#define DEFAULT_KEYRINGS                                                                           \
    "/etc/ceph/$cluster.$name.keyring,/etc/ceph/$cluster.keyring,/etc/ceph/keyring,"               \
    "/etc/ceph/keyring.bin"

/* A more specific section overrides the others. Returns: 0 if it does not apply to @name */
static int
section_rank(const char *line, const char *name)
{
    g_autofree char *section = g_strstrip(g_strndup(line + 1, strcspn(line + 1, "]")));

    return strcmp(section, name) == 0       ? 3
           : strcmp(section, "client") == 0 ? 2
                                            : strcmp(section, "global") == 0;
}

static char **
expand(const char *list, const char *user, const char *name)
{
    g_autoptr(GString) text = g_string_new(list);

    g_string_replace(text, "\"", "", 0);
    g_string_replace(text, "$cluster", "ceph", 0);
    g_string_replace(text, "$name", name, 0);
    g_string_replace(text, "$type", "client", 0);
    g_string_replace(text, "$id", user, 0);
    char **paths = g_strsplit(text->str, ",", -1);
    for (char **path = paths; *path != NULL; path++) {
        g_strstrip(*path);
    }
    return paths;
}

char **
guest_ceph_conf_keyrings(const char *conf, const char *user, char **rest)
{
    g_autofree char *name = g_strconcat("client.", user, NULL);
    g_autofree char *list = g_strdup(DEFAULT_KEYRINGS);
    g_auto(GStrv) lines = g_strsplit(conf, "\n", -1);
    GString *kept = g_string_new(NULL);
    int rank = 1, best = 1;

    for (char **line = lines; *line != NULL; line++) {
        const char *text = g_strchug(*line), *equals = strchr(text, '=');
        g_autofree char *key = equals != NULL ? g_strchomp(g_strndup(text, equals - text)) : NULL;

        if (text[0] == '[') {
            rank = section_rank(text, name);
        }
        if (equals == NULL || strcmp(key, "keyring") != 0) {
            g_string_append_printf(kept, "%s\n", text);
        } else if (rank >= best) {
            best = rank;
            g_free(list);
            list = g_strndup(equals + 1, strcspn(equals + 1, "#;"));
        }
    }
    *rest = g_string_free(kept, FALSE);
    return expand(list, user, name);
}
