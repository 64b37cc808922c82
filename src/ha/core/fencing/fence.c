#include "ha/core/fencing/fence.h"
#include <string.h>
#include "base/property_string.h"
#include "base/text_lines.h"
#include "ha/core/fencing/fence_edit.h"

enum { NODE_NAME_MAX = 63 };

typedef struct {
    char *node;
    char **arguments;
    int line;
} Connection;

typedef struct {
    char *name;  /* "NAME:SUB" */
    char *group; /* NAME */
    char *agent;
    char **arguments;
    GPtrArray *connections;
    GHashTable *by_node; /* of @connections */
} Device;

struct HaFenceConfig {
    GPtrArray *devices;   /* Device, in the order of the file */
    GPtrArray *groups;    /* NAME, in that order */
    GHashTable *by_name;  /* "NAME:SUB" -> Device */
    GHashTable *by_group; /* NAME -> GPtrArray of its Device, borrowed */
    GHashTable *unusable; /* "NAME", or "NAME NODE": a faulty line may be one of its outlets */
    GPtrArray *problems;
};

static void
connection_free(gpointer data)
{
    Connection *connection = data;

    g_free(connection->node);
    g_strfreev(connection->arguments);
    g_free(connection);
}

static void
device_free(gpointer data)
{
    Device *device = data;

    g_free(device->name);
    g_free(device->group);
    g_free(device->agent);
    g_strfreev(device->arguments);
    g_hash_table_unref(device->by_node);
    g_ptr_array_unref(device->connections);
    g_free(device);
}

static void
problem_free(gpointer data)
{
    HaFenceProblem *problem = data;

    g_free(problem->name);
    g_free(problem);
}

static void
add_problem(HaFenceConfig *config, int line, const char *name, const char *reason)
{
    HaFenceProblem *problem = g_new0(HaFenceProblem, 1);

    *problem = (HaFenceProblem){ line, g_strdup(name), reason };
    g_ptr_array_add(config->problems, problem);
}

static Device *
find_device(const HaFenceConfig *config, const char *name)
{
    return g_hash_table_lookup(config->by_name, name);
}

static char *
full_name(const char *word)
{
    return strchr(word, ':') != NULL ? g_strdup(word) : g_strdup_printf("%s:1", word);
}

/* Agents are programs of one folder: a path, or another program, is not one. */
static bool
is_agent(const char *name)
{
    return g_str_has_prefix(name, "fence_")
           && strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789_") == strlen(name);
}

/* Letters of options that all agents share, as they are called on standard input. */
static const char *
long_name(char letter)
{
    static const struct {
        char letter;
        const char *name;
    } names[] = { { 'a', "ip" },
                  { 'u', "ipport" },
                  { 'l', "username" },
                  { 'p', "password" },
                  { 'S', "password_script" },
                  { 'k', "identity_file" },
                  { 'x', "ssh" },
                  { 'z', "ssl" },
                  { 'n', "plug" },
                  { 's', "switch" },
                  { 'c', "command_prompt" },
                  { 'P', "lanplus" },
                  { 'C', "cipher" },
                  { 'o', "action" },
                  { 'v', "verbose" } };

    for (size_t i = 0; i < G_N_ELEMENTS(names); i++) {
        if (names[i].letter == letter)
            return names[i].name;
    }
    return NULL;
}

/* A bare word is a flag, which the agent gets as WORD=1. So "plug = 4" or "plug 4" would switch off
 * outlet 1. */
static bool
has_split_option(char **arguments)
{
    static const char outlet_keys[] = "plug port n";
    static const char value_keys[] =
        "ip ipaddr a ipport u username login l password passwd p switch s cipher C";

    for (char **word = arguments; *word != NULL; word++) {
        g_autofree char *key = g_strndup(*word, strcspn(*word, "="));
        const char *rest = *word + strlen(key);

        if (*key == '\0' || g_ascii_isdigit(*key)
            || (*rest == '\0' && q_is_word_of(value_keys, key))
            || (strlen(rest) <= 1 && q_is_word_of(outlet_keys, key)))
            return true;
    }
    return false;
}

static void
parse_device(HaFenceConfig *config, int line, char **words)
{
    g_autofree char *name = full_name(words[1]);

    if (words[2] == NULL) {
        add_problem(config, line, words[1], "syntax");
        return;
    }
    if (find_device(config, name) != NULL) {
        add_problem(config, line, name, "device-declared-twice");
        return;
    }
    if (!is_agent(words[2])) {
        add_problem(config, line, words[2], "bad-agent");
        return;
    }
    if (has_split_option(words + 3)) {
        add_problem(config, line, words[1], "bad-option");
        return;
    }
    Device *device = g_new0(Device, 1);
    device->group = g_strndup(name, strcspn(name, ":"));
    device->name = g_steal_pointer(&name);
    device->agent = g_strdup(words[2]);
    device->arguments = g_strdupv(words + 3);
    device->connections = g_ptr_array_new_with_free_func(connection_free);
    device->by_node = g_hash_table_new(g_str_hash, g_str_equal);
    g_ptr_array_add(config->devices, device);
    g_hash_table_insert(config->by_name, device->name, device);
    if (!g_hash_table_contains(config->by_group, device->group)) {
        g_hash_table_insert(config->by_group, device->group, g_ptr_array_new());
        g_ptr_array_add(config->groups, device->group);
    }
    g_ptr_array_add(g_hash_table_lookup(config->by_group, device->group), device);
}

static const Connection *
find_connection(const Device *device, const char *node)
{
    return g_hash_table_lookup(device->by_node, node);
}

/* The node of a word "node=NODE", or NULL. */
static const char *
node_of(const char *word)
{
    return word != NULL && g_ascii_strncasecmp(word, "node=", strlen("node=")) == 0
               ? word + strlen("node=")
               : NULL;
}

static void
parse_connect(HaFenceConfig *config, int line, char **words)
{
    g_autofree char *name = full_name(words[1]);
    Device *device = find_device(config, name);

    if (node_of(words[2]) == NULL) {
        add_problem(config, line, words[1], "syntax");
        return;
    }
    if (device == NULL) {
        add_problem(config, line, words[1], "device-not-declared");
        return;
    }
    const char *node = node_of(words[2]);
    if (find_connection(device, node) != NULL) {
        add_problem(config, line, node, "node-connected-twice");
        return;
    }
    if (has_split_option(words + 3)) {
        add_problem(config, line, words[1], "bad-option");
        return;
    }
    Connection *connection = g_new0(Connection, 1);
    connection->line = line;
    connection->node = g_strdup(node);
    connection->arguments = g_strdupv(words + 3);
    g_ptr_array_add(device->connections, connection);
    g_hash_table_insert(device->by_node, connection->node, connection);
}

/* Switching only some outlets of a device leaves the node running. So a device that a faulty line
 * names is not used: for the node that the line names, or else for any. */
static void
mark_unusable(HaFenceConfig *config, const char *line)
{
    g_auto(GStrv) words = g_strsplit_set(line, " \t:\"'", -1);
    const char *node = NULL;

    for (char **word = words; *word != NULL && node == NULL; word++)
        node = node_of(*word) != NULL && *node_of(*word) != '\0' ? node_of(*word) : NULL;
    if (node != NULL && strlen(node) > NODE_NAME_MAX)
        node = NULL;
    for (char **word = words; *word != NULL; word++)
        g_hash_table_add(config->unusable, g_strjoin(" ", *word, node, NULL));
}

HaFenceConfig *
ha_fence_parse(const char *text)
{
    HaFenceConfig *config = g_new0(HaFenceConfig, 1);
    g_auto(GStrv) lines = q_text_lines(text);

    config->devices = g_ptr_array_new_with_free_func(device_free);
    config->groups = g_ptr_array_new();
    config->by_name = g_hash_table_new(g_str_hash, g_str_equal);
    config->by_group =
        g_hash_table_new_full(g_str_hash, g_str_equal, NULL, (GDestroyNotify)g_ptr_array_unref);
    config->unusable = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    config->problems = g_ptr_array_new_with_free_func(problem_free);
    for (int i = 0; lines[i] != NULL; i++) {
        g_auto(GStrv) words = NULL;
        char *line = g_strstrip(lines[i]);
        guint problems = config->problems->len;
        if (*line == '\0' || *line == '#')
            continue;
        if (!g_shell_parse_argv(line, NULL, &words, NULL) || words[1] == NULL)
            add_problem(config, i + 1, line, "syntax");
        else if (g_ascii_strcasecmp(words[0], "device") == 0)
            parse_device(config, i + 1, words);
        else if (g_ascii_strcasecmp(words[0], "connect") == 0)
            parse_connect(config, i + 1, words);
        else
            add_problem(config, i + 1, words[0], "syntax");
        if (config->problems->len > problems)
            mark_unusable(config, line);
    }
    return config;
}

void
ha_fence_free(HaFenceConfig *config)
{
    if (config == NULL)
        return;
    g_hash_table_unref(config->by_name);
    g_hash_table_unref(config->by_group);
    g_hash_table_unref(config->unusable);
    g_ptr_array_unref(config->devices);
    g_ptr_array_unref(config->groups);
    g_ptr_array_unref(config->problems);
    g_free(config);
}

GPtrArray *
ha_fence_problems(const HaFenceConfig *config)
{
    return config->problems;
}

static void
add_words(GPtrArray *list, char **words)
{
    for (char **word = words; *word != NULL; word++) {
        g_ptr_array_add(list, g_strdup(*word));
    }
}

GPtrArray *
ha_fence_entries(const char *text)
{
    g_autoptr(HaFenceConfig) config = ha_fence_parse(text);
    GPtrArray *entries = g_ptr_array_new_with_free_func((GDestroyNotify)ha_fence_entry_free);

    for (guint i = 0; i < config->devices->len; i++) {
        const Device *device = config->devices->pdata[i];
        HaFenceEntry *entry = ha_fence_entry_new(device->name, device->agent);

        add_words(entry->options, device->arguments);
        for (guint k = 0; k < device->connections->len; k++) {
            const Connection *connection = device->connections->pdata[k];
            GPtrArray *words = g_ptr_array_new_with_free_func(g_free);

            g_ptr_array_add(words, g_strconcat("node=", connection->node, NULL));
            add_words(words, connection->arguments);
            g_ptr_array_add(entry->connections, words);
        }
        g_ptr_array_add(entries, entry);
    }
    return entries;
}

GHashTable *
ha_fence_connected_nodes(const char *text)
{
    g_autoptr(HaFenceConfig) config = ha_fence_parse(text);
    GHashTable *nodes = g_hash_table_new_full(NULL, NULL, NULL, g_free);

    for (guint i = 0; i < config->devices->len; i++) {
        const Device *device = config->devices->pdata[i];

        for (guint k = 0; k < device->connections->len; k++) {
            const Connection *connection = device->connections->pdata[k];
            g_hash_table_insert(nodes, GINT_TO_POINTER(connection->line),
                                g_strdup(connection->node));
        }
    }
    return nodes;
}

static void
append_quoted(GString *line, const char *word)
{
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
                                "_!%+,-./:=@^";

    if (*word != '\0' && strspn(word, plain) == strlen(word)) {
        g_string_append(line, word);
        return;
    }
    g_auto(GStrv) parts = g_strsplit(word, "'", -1);
    g_autofree char *inner = g_strjoinv("'\\''", parts);
    g_string_append_printf(line, "'%s'", inner);
}

/* "k=v" becomes --k=v, or -k v for one letter; a bare word --word or -w. */
static void
append_arguments(GString *line, char **arguments)
{
    for (char **argument = arguments; *argument != NULL; argument++) {
        const char *equals = strchr(*argument, '=');
        size_t length = equals != NULL ? (size_t)(equals - *argument) : strlen(*argument);
        g_autofree char *name = g_strndup(*argument, length);
        g_string_append(line, length == 1 ? " -" : " --");
        append_quoted(line, name);
        if (equals == NULL)
            continue;
        g_string_append_c(line, length == 1 ? ' ' : '=');
        append_quoted(line, equals + 1);
    }
}

static bool
is_usable(const HaFenceConfig *config, const char *group, const char *node)
{
    g_autofree char *pair = g_strjoin(" ", group, node, NULL);

    return !g_hash_table_contains(config->unusable, group)
           && !g_hash_table_contains(config->unusable, pair);
}

static bool
group_knows(const HaFenceConfig *config, const char *group, const char *node)
{
    const GPtrArray *devices = g_hash_table_lookup(config->by_group, group);

    if (!is_usable(config, group, node))
        return false;
    for (guint i = 0; i < devices->len; i++) {
        if (find_connection(devices->pdata[i], node) != NULL)
            return true;
    }
    return false;
}

const char *
ha_fence_device(const HaFenceConfig *config, const char *node, guint try)
{
    guint known = 0;

    for (guint i = 0; i < config->groups->len; i++) {
        if (group_knows(config, config->groups->pdata[i], node) && known++ == try)
            return config->groups->pdata[i];
    }
    return NULL;
}

typedef void (*OutletFunc)(const Device *device, const Connection *connection, GPtrArray *into);

static void
each_outlet(const HaFenceConfig *config, const char *node, guint try, OutletFunc func,
            GPtrArray *into)
{
    const char *group = ha_fence_device(config, node, try);

    for (guint i = 0; group != NULL && i < config->devices->len; i++) {
        const Device *device = config->devices->pdata[i];
        const Connection *connection = find_connection(device, node);
        if (connection != NULL && g_str_equal(device->group, group))
            func(device, connection, into);
    }
}

static void
add_command(const Device *device, const Connection *connection, GPtrArray *into)
{
    GString *line = g_string_new(device->agent);

    append_arguments(line, device->arguments);
    append_arguments(line, connection->arguments);
    g_ptr_array_add(into, g_string_free(line, FALSE));
}

GPtrArray *
ha_fence_commands(const HaFenceConfig *config, const char *node, guint try)
{
    GPtrArray *commands = g_ptr_array_new_with_free_func(g_free);

    each_outlet(config, node, try, add_command, commands);
    return commands;
}

/* ------------------------------------------------------------------ standard input of agents */

static void
append_input(GString *input, char **arguments)
{
    for (char **argument = arguments; *argument != NULL; argument++) {
        const char *equals = strchr(*argument, '=');
        size_t length = equals != NULL ? (size_t)(equals - *argument) : strlen(*argument);
        g_autofree char *name = g_strdelimit(g_strndup(*argument, length), "-", '_');
        const char *key = length == 1 && long_name(name[0]) != NULL ? long_name(name[0]) : name;
        if (g_str_equal(key, "action") || g_str_equal(key, "option"))
            continue;
        g_string_append_printf(input, "%s=%s\n", key, equals != NULL ? equals + 1 : "1");
    }
}

static void
add_outlet(const Device *device, const Connection *connection, GPtrArray *into)
{
    HaFenceOutlet *outlet = g_new0(HaFenceOutlet, 1);
    GString *input = g_string_new(NULL);

    append_input(input, device->arguments);
    append_input(input, connection->arguments);
    outlet->name = g_strdup(device->name);
    outlet->agent = g_strdup(device->agent);
    outlet->input = g_string_free(input, FALSE);
    g_ptr_array_add(into, outlet);
}

static void
outlet_free(gpointer data)
{
    HaFenceOutlet *outlet = data;

    g_free(outlet->name);
    g_free(outlet->agent);
    g_free(outlet->input);
    g_free(outlet);
}

GPtrArray *
ha_fence_outlets(const HaFenceConfig *config, const char *node, guint try)
{
    GPtrArray *outlets = g_ptr_array_new_with_free_func(outlet_free);

    each_outlet(config, node, try, add_outlet, outlets);
    return outlets;
}

char *
ha_fence_digest(const HaFenceConfig *config, const char *node, guint try)
{
    g_autoptr(GPtrArray) outlets = ha_fence_outlets(config, node, try);
    g_autoptr(GString) all = g_string_new(NULL);

    for (guint i = 0; i < outlets->len; i++) {
        const HaFenceOutlet *outlet = outlets->pdata[i];
        g_string_append_printf(all, "%s %s\n%s\n", outlet->name, outlet->agent, outlet->input);
    }
    return g_compute_checksum_for_string(G_CHECKSUM_SHA256, all->str, (gssize)all->len);
}

/* ------------------------------------------------------------------ for strangers */

static char *
bare_text(const HaFenceConfig *config)
{
    GString *text = g_string_new(config->problems->len > 0 ? "faulty\n" : "");

    for (guint i = 0; i < config->devices->len; i++) {
        const Device *device = config->devices->pdata[i];
        g_autofree char *name = g_shell_quote(device->name);
        g_string_append_printf(text, "device %s %s\n", name, device->agent);
        for (guint k = 0; k < device->connections->len; k++) {
            const Connection *connection = device->connections->pdata[k];
            g_autofree char *node = g_shell_quote(connection->node);
            if (is_usable(config, device->group, connection->node))
                g_string_append_printf(text, "connect %s node=%s\n", name, node);
        }
    }
    return g_string_free(text, FALSE);
}

static void
carry_trust(const HaFenceConfig *config, const HaFenceTrust *trust, const char *node,
            const HaFenceConfig *bare, HaFenceTrust *bare_trust)
{
    const char *device;

    for (guint try = 0; (device = ha_fence_device(config, node, try)) != NULL; try++) {
        if (!ha_fence_trusted(config, trust, node, try))
            continue;
        g_autofree char *digest = ha_fence_digest(bare, node, try);
        ha_fence_trust_set(bare_trust, node, device, digest,
                           ha_fence_test(trust, node, device)->tested_s, NULL);
    }
}

void
ha_fence_without_secrets(const char *config_text, const char *status_text, char **bare_config,
                         char **bare_status)
{
    g_autoptr(HaFenceConfig) config = ha_fence_parse(config_text);
    g_autoptr(HaFenceTrust) trust = ha_fence_trust_parse(status_text);
    g_autoptr(HaFenceTrust) bare_trust = ha_fence_trust_parse(NULL);

    *bare_config = bare_text(config);
    g_autoptr(HaFenceConfig) bare = ha_fence_parse(*bare_config);
    for (guint i = 0; i < config->devices->len; i++) {
        const Device *device = config->devices->pdata[i];
        for (guint k = 0; k < device->connections->len; k++) {
            const Connection *connection = device->connections->pdata[k];
            carry_trust(config, trust, connection->node, bare, bare_trust);
        }
    }
    *bare_status = ha_fence_trust_text(bare_trust);
}

char *
ha_fence_problem_text(const HaFenceProblem *problem)
{
    static const struct {
        const char *reason;
        const char *text;
    } texts[] = {
        { "device-not-declared", "no device of this name is declared above it" },
        { "device-declared-twice", "this device is already declared" },
        { "node-connected-twice", "this node is already connected to the device" },
        { "bad-option", "write each option as KEY=VALUE, without spaces around '='" },
        { "bad-agent", "not the name of a fence agent, such as fence_ipmilan" },
    };
    /* It may be an option, or the whole line, and auditors read this: no value is shown. */
    int shown = (int)strcspn(problem->name, "=");
    const char *text = "expected \"device NAME[:SUB] AGENT KEY=VALUE…\" or \"connect NAME[:SUB] "
                       "node=NODE KEY=VALUE…\"";

    for (size_t i = 0; i < G_N_ELEMENTS(texts); i++) {
        if (g_str_equal(problem->reason, texts[i].reason))
            text = texts[i].text;
    }
    return g_strdup_printf("ha/fence.cfg, line %d: '%.*s%s': %s", problem->line, shown,
                           problem->name, problem->name[shown] != '\0' ? "=…" : "", text);
}
