#include "ha/core/fencing/fence_edit.h"
#include <string.h>
#include "base/property_string.h"
#include "base/text_lines.h"

static char *
short_name(const char *name)
{
    return g_strndup(name, strlen(name) - (g_str_has_suffix(name, ":1") ? strlen(":1") : 0));
}

static bool
same_name(const char *a, const char *b)
{
    g_autofree char *short_a = short_name(a), *short_b = short_name(b);

    return strcmp(short_a, short_b) == 0;
}

HaFenceEntry *
ha_fence_entry_new(const char *name, const char *agent)
{
    HaFenceEntry *entry = g_new0(HaFenceEntry, 1);

    entry->name = short_name(name);
    entry->agent = g_strdup(agent);
    entry->options = g_ptr_array_new_with_free_func(g_free);
    entry->connections = g_ptr_array_new_with_free_func((GDestroyNotify)g_ptr_array_unref);
    return entry;
}

void
ha_fence_entry_free(HaFenceEntry *entry)
{
    if (entry == NULL) {
        return;
    }
    g_free(entry->name);
    g_free(entry->agent);
    g_ptr_array_unref(entry->options);
    g_ptr_array_unref(entry->connections);
    g_free(entry);
}

HaFenceEntry *
ha_fence_entry_find(GPtrArray *entries, const char *name)
{
    for (guint i = 0; i < entries->len; i++) {
        HaFenceEntry *entry = entries->pdata[i];

        if (same_name(entry->name, name)) {
            return entry;
        }
    }
    return NULL;
}

/* (transfer full) (nullable): the words of a `device` or `connect` line, at least three */
static char **
words_of(const char *line)
{
    g_auto(GStrv) words = NULL;

    if (!g_shell_parse_argv(line, NULL, &words, NULL) || g_strv_length(words) < 3
        || (g_ascii_strcasecmp(words[0], "device") != 0
            && g_ascii_strcasecmp(words[0], "connect") != 0)) {
        return NULL;
    }
    return g_steal_pointer(&words);
}

static gboolean
has_key(gconstpointer option, gconstpointer key)
{
    size_t length = strcspn(option, "=");

    return strlen(key) == length && strncmp(option, key, length) == 0;
}

const char *
ha_fence_option_get(const GPtrArray *options, const char *key)
{
    for (guint i = options->len; i-- > 0;) { /* an agent takes the last one */
        const char *equals = strchr(options->pdata[i], '=');

        if (has_key(options->pdata[i], key)) {
            return equals != NULL ? equals + 1 : "1";
        }
    }
    return NULL;
}

void
ha_fence_option_set(GPtrArray *options, const char *key, const char *value)
{
    guint place = options->len;

    for (guint i = options->len; i-- > 0;) {
        if (has_key(options->pdata[i], key)) {
            g_ptr_array_remove_index(options, i);
            place = i;
        }
    }
    if (value != NULL) {
        g_ptr_array_insert(options, (gint)place, g_strconcat(key, "=", value, NULL));
    }
}

bool
ha_fence_option_is_secret(const char *key)
{
    return q_matches("(?i)p|.*(pass|secret|token|community|key|credential).*", key);
}

void
ha_fence_entry_connect(HaFenceEntry *entry, const char *const *plugs)
{
    g_autoptr(GPtrArray) before = g_steal_pointer(&entry->connections);

    entry->connections = g_ptr_array_new_with_free_func((GDestroyNotify)g_ptr_array_unref);
    for (const char *const *plug = plugs; *plug != NULL; plug++) {
        g_auto(GStrv) parts = g_strsplit(*plug, "=", 2);
        GPtrArray *connection = NULL;

        for (guint i = 0; i < before->len && connection == NULL; i++) {
            if (g_strcmp0(ha_fence_option_get(before->pdata[i], "node"), parts[0]) == 0) {
                connection = g_ptr_array_ref(before->pdata[i]);
            }
        }
        if (connection == NULL) {
            connection = g_ptr_array_new_with_free_func(g_free);
            ha_fence_option_set(connection, "node", parts[0]);
        }
        ha_fence_option_set(connection, "plug", parts[1]);
        g_ptr_array_add(entry->connections, connection);
    }
}

static void
append_line(GString *text, const char *begin, const GPtrArray *words)
{
    g_string_append(text, begin);
    for (guint i = 0; i < words->len; i++) {
        const char *word = words->pdata[i];
        g_autofree char *quoted =
            q_matches("[A-Za-z0-9_%+,./:=@-]+", word) ? g_strdup(word) : g_shell_quote(word);

        g_string_append_printf(text, " %s", quoted);
    }
    g_string_append_c(text, '\n');
}

static void
append_entry(GString *text, const HaFenceEntry *entry)
{
    g_autofree char *device = g_strdup_printf("device %s %s", entry->name, entry->agent);
    g_autofree char *connect = g_strdup_printf("connect %s", entry->name);

    append_line(text, device, entry->options);
    for (guint i = 0; i < entry->connections->len; i++) {
        append_line(text, connect, entry->connections->pdata[i]);
    }
}

/* Whether @words are a `connect` line for a node that @entry lacks. */
static bool
connects_other_node(char **words, const HaFenceEntry *entry)
{
    for (guint i = 0; i < entry->connections->len; i++) {
        const GPtrArray *connection = entry->connections->pdata[i];

        if (g_ascii_strcasecmp(connection->pdata[0], words[2]) == 0) {
            return false;
        }
    }
    return g_ascii_strcasecmp(words[0], "connect") == 0;
}

char *
ha_fence_replace(const char *text, const char *name, const HaFenceEntry *entry)
{
    g_auto(GStrv) lines = q_text_lines(text);
    g_autoptr(GHashTable) valid = ha_fence_connected_nodes(text);
    GString *fresh = g_string_new(NULL);
    bool pending = entry != NULL;

    for (char **line = lines; *line != NULL; line++) {
        g_auto(GStrv) words = words_of(*line);

        if (words == NULL || !same_name(words[1], name)) {
            if (line[1] != NULL || **line != '\0') {
                g_string_append_printf(fresh, "%s\n", *line);
            }
        } else if (pending) {
            append_entry(fresh, entry);
            pending = false;
        } else if (entry != NULL && !g_hash_table_contains(valid, GINT_TO_POINTER(line - lines + 1))
                   && connects_other_node(words, entry)) {
            g_string_append_printf(fresh, "%s\n",
                                   *line); /* faulty: it stays until it is corrected */
        }
    }
    if (pending) {
        append_entry(fresh, entry);
    }
    return g_string_free(fresh, FALSE);
}
