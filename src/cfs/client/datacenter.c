#include "cfs/client/datacenter.h"
#include <string.h>
#include "base/property_string.h"
#include "base/round_trip.h"
#include "base/section_config.h"
#include "base/sorted.h"
#include "base/text_lines.h"
#include "cfs/client/datacenter_merge.h"
#include "cfs/client/queries.h"
#include "cfs/client/text.h"

/* One "key: value" a line; lines that we do not understand stay as they are. */

static JsonNode *
tag_list(const char *text)
{
    g_auto(GStrv) tags = q_split_list(text);
    JsonArray *list = json_array_new();

    for (char **tag = tags; *tag != NULL; tag++) {
        json_array_add_string_element(list, *tag);
    }
    return q_json_node_array(list);
}

/* A part of a text format, as clients read it: they take no "1" for 1. */
static JsonNode *
part_value(const QPropertyString *parsed, const QPropertyRow *row)
{
    const char *text = q_property_get(parsed, row->name, NULL);

    switch (row->type) {
    case Q_PROPERTY_BOOL:
        return q_json_node_int(q_property_bool(parsed, row->name, false));
    case Q_PROPERTY_INT:
        return q_json_node_int(q_property_int(parsed, row->name, 0));
    case Q_PROPERTY_NUMBER:
        return json_node_init_double(json_node_alloc(), q_property_number(parsed, row->name, 0));
    default:
        return strcmp(row->name, "user-allow-list") == 0 ? tag_list(text)
                                                         : q_json_node_string(text);
    }
}

static JsonNode *
parts(const QPropertyString *parsed, const QPropertyRow *rows)
{
    JsonObject *object = json_object_new();

    for (const QPropertyRow *row = rows; row->name != NULL; row++) {
        if (q_property_get(parsed, row->name, NULL) != NULL) {
            json_object_set_member(object, row->name, part_value(parsed, row));
        }
    }
    return q_json_node_object(object);
}

static JsonNode *
option_value(const char *key, const char *text)
{
    const QPropertyRow *rows = datacenter_properties(key);
    /* Clients expect bwlimit as text. */
    g_autoptr(QPropertyString) parsed =
        rows != NULL && strcmp(key, "bwlimit") != 0
            ? q_property_string_parse(rows, text, Q_PROPERTY_LENIENT, NULL)
            : NULL;
    bool yes;

    if (parsed != NULL) {
        return parts(parsed, rows);
    }
    if (strcmp(key, "registered-tags") == 0) {
        return tag_list(text);
    }
    if (strcmp(key, "max_workers") == 0) {
        return q_json_node_int(g_ascii_strtoll(text, NULL, 10));
    }
    if (strcmp(key, "migration_max_downtime") == 0) {
        return json_node_init_double(json_node_alloc(), g_ascii_strtod(text, NULL));
    }
    if (strcmp(key, "migration_unsecure") == 0 && q_parse_bool(text, &yes)) {
        return q_json_node_int(yes);
    }
    return q_json_node_string(text);
}

/* Notes keep the blanks at the end of their lines: in Markdown two of them break the line. */
static char **
lines_of(const char *text)
{
    char **lines = q_text_lines(text);
    g_autoptr(GStringChunk) strings = g_string_chunk_new(1);
    g_autofree char **written = q_text_split(strings, text);

    for (int i = 0; lines[i] != NULL; i++) {
        if (written[i][0] == '#') {
            g_free(lines[i]);
            lines[i] = g_utf8_make_valid(written[i], -1);
        }
    }
    return lines;
}

static void
take_line(JsonObject *object, GString *description, char *line)
{
    const char *written = datacenter_split_line(line);
    g_autofree char *value = datacenter_effective(line, written, NULL);

    if (line[0] == '#') {
        g_string_append_printf(description, "%s\n", line + 1);
    } else if (value != NULL) {
        json_object_set_member(object, line, option_value(line, value));
    } else if (written != NULL && json_object_has_member(object, line)) {
        json_object_remove_member(object, line); /* the last line counts */
    }
}

JsonObject *
datacenter_parse(const char *text)
{
    g_auto(GStrv) lines = lines_of(text);
    g_autoptr(GString) description = g_string_new(NULL);
    JsonObject *answer = json_object_new();

    for (int i = 0; lines[i] != NULL; i++) {
        take_line(answer, description, lines[i]);
    }
    /* As it was given: provisioning tools take a newline more for a change by somebody else. */
    if (description->len > 1) {
        g_string_truncate(description, description->len - 1);
        json_object_set_string_member(answer, "description", description->str);
    }
    return answer;
}

JsonObject *
datacenter_read(CfsClient *cfs, GError **error)
{
    g_autofree char *text = cfs_read_or_empty(cfs, DATACENTER_FILE, NULL, error);

    return text != NULL ? datacenter_parse(text) : NULL;
}

static void
append_description(GString *text, const char *description)
{
    g_auto(GStrv) lines = g_strsplit(description, "\n", -1);

    for (int i = 0; lines[i] != NULL; i++) {
        g_string_append_printf(text, "#%s\n", lines[i]);
    }
}

typedef struct {
    GHashTable *options;
    char **delete;
    bool may_keep;
} Update;

static bool
is_replaced(GHashTable *changes, const char *line)
{
    g_autofree char *copy = g_strdup(line);
    bool has_key = datacenter_split_line(copy) != NULL;
    const char *key = copy[0] == '#' ? "description" : copy;

    return (has_key || copy[0] == '#') && g_hash_table_contains(changes, key);
}

/* The round-trip guard. The lines that stay are copied, so only new values can differ. */
static bool
is_read_back(const char *text, const char *key, const char *value, GError **error)
{
    if (strcmp(key, "description") != 0) {
        g_autofree char *read = q_text_option(text, key);
        g_autofree char *checked = g_strdup(value);

        if (datacenter_properties(key) != NULL) {
            g_strstrip(checked); /* as the parser of property strings did for the check */
        }
        return g_strcmp0(read, checked) == 0 || q_round_trip_refuse(error, key, value);
    }
    g_autoptr(JsonObject) options = datacenter_parse(text);
    g_autofree char *read = g_strdup(q_json_string(options, key, ""));
    g_autoptr(GString) wanted = g_string_new(value);

    g_string_replace(wanted, "\r\n", "\n", 0); /* browsers send notes with Windows line ends */
    return strcmp(g_strchomp(read), g_strchomp(wanted->str)) == 0
           || q_round_trip_refuse(error, key, value);
}

/* What stays, in its order; then what is set. */
static char *
change(const char *text, gpointer data, GError **error)
{
    const Update *args = data;
    g_autoptr(GHashTable) changes =
        datacenter_merge(text, args->options, args->delete, args->may_keep, NULL);
    g_auto(GStrv) lines = lines_of(text);
    GString *fresh = g_string_new(NULL);
    const char *description = g_hash_table_lookup(changes, "description");

    if (description != NULL) {
        append_description(fresh, description);
    }
    for (int i = 0; lines[i] != NULL; i++) {
        if (lines[i][0] != '\0' && !is_replaced(changes, lines[i])) {
            g_string_append_printf(fresh, "%s\n", lines[i]);
        }
    }
    g_autoptr(GPtrArray) keys = q_sorted_keys(changes);
    for (guint i = 0; i < keys->len; i++) {
        const char *key = keys->pdata[i];
        const char *value = g_hash_table_lookup(changes, key);
        if (value != NULL && strcmp(key, "description") != 0) {
            g_string_append_printf(fresh, "%s: %s\n", key, value);
        }
    }
    g_string_replace(fresh, "\r\n", "\n", 0);
    bool same = true;
    for (guint i = 0; same && i < keys->len; i++) {
        const char *value = g_hash_table_lookup(changes, keys->pdata[i]);
        same = value == NULL || is_read_back(fresh->str, keys->pdata[i], value, error);
    }
    return g_string_free(fresh, !same);
}

bool
datacenter_update(CfsClient *cfs, GHashTable *options, char **delete, bool may_keep, GError **error)
{
    Update update = { options, delete, may_keep };

    return cfs_modify(cfs, DATACENTER_FILE, change, &update, error);
}

/* ------------------------------------------------------------------ the options of HA */

static void
warn_ignored(GPtrArray *warnings, const char *key, const char *why)
{
    if (warnings != NULL) {
        g_ptr_array_add(warnings,
                        g_strdup_printf(DATACENTER_FILE ": %s: %s; it does not count", key, why));
    }
}

static void
take_ha_option(HaDatacenter *options, const char *key, const char *value)
{
    const QPropertyRow *rows = datacenter_properties(key);

    if (rows != NULL) {
        g_autoptr(QPropertyString) parsed =
            q_property_string_parse(rows, value, Q_PROPERTY_LENIENT, NULL);

        for (const QPropertyRow *row = rows; row->name != NULL; row++) {
            if (q_property_get(parsed, row->name, NULL) != NULL) {
                ha_datacenter_set(options, key, row->name, q_property_get(parsed, row->name, NULL));
            }
        }
    } else if (strcmp(key, "max_workers") == 0) {
        options->max_workers = (int)MIN(g_ascii_strtoll(value, NULL, 10), G_MAXINT16);
    } else {
        ha_datacenter_set(options, key, "", value);
    }
}

HaDatacenter *
datacenter_parse_ha(const char *text, GPtrArray *warnings)
{
    static const char *const keys[] = { "ha", "crs", "max_workers", "fencing" };
    HaDatacenter *options = ha_datacenter_new("fast");
    g_auto(GStrv) lines = lines_of(text);

    for (char **line = lines; *line != NULL; line++) {
        if (datacenter_split_line(*line) == NULL && **line != '\0' && **line != '#') {
            warn_ignored(warnings, *line, "expected 'KEY: VALUE'");
        }
    }
    for (size_t i = 0; i < G_N_ELEMENTS(keys); i++) {
        g_autofree char *written = q_text_option(text, keys[i]);
        g_autoptr(GPtrArray) problems = g_ptr_array_new_with_free_func(g_free);
        g_autofree char *value = datacenter_effective(keys[i], written, problems);

        if (value != NULL) {
            take_ha_option(options, keys[i], value);
        }
        for (guint k = 0; k < problems->len; k++) {
            warn_ignored(warnings, keys[i], problems->pdata[k]);
        }
    }
    return options;
}

bool
datacenter_ha_timing(const HaDatacenter *options, const CorosyncConf *conf, HaTiming *timing,
                     GError **error)
{
    HaTimingFacts facts = { .nodes = 1,
                            .granularity_ms = -1,
                            .standstill_ms = -1,
                            .tolerance_ms = options->tolerance_s * 1000 };

    if (conf != NULL) {
        g_autoptr(GArray) nodes = corosync_conf_nodes(conf);

        facts.nodes = (int)nodes->len;
        facts.sync_timeout_ms = corosync_conf_sync_timeout_ms(conf);
        facts.token_ms = corosync_conf_token_ms(conf);
        facts.consensus_ms = corosync_conf_consensus_ms(conf);
    }
    return ha_timing(options->profile, &facts, timing, error);
}

/* ------------------------------------------------------------------ single options */

char *
datacenter_text(CfsClient *cfs)
{
    return cfs != NULL ? cfs_read(cfs, DATACENTER_FILE, NULL, NULL, NULL) : NULL;
}

HaDatacenter *
datacenter_read_ha(CfsClient *cfs)
{
    g_autofree char *text = datacenter_text(cfs);

    return datacenter_parse_ha(text, NULL);
}

char *
datacenter_get_mounted(const char *key)
{
    g_autofree char *text = cfs_read_mounted(DATACENTER_FILE, NULL);

    return datacenter_value(text, key);
}

char *
datacenter_get(CfsClient *cfs, const char *key)
{
    g_autofree char *text = datacenter_text(cfs);

    return datacenter_value(text, key);
}

static QPropertyString *
get_properties(CfsClient *cfs, const char *key)
{
    g_autofree char *text = datacenter_text(cfs);

    return datacenter_parts(text, key);
}

char *
datacenter_network(CfsClient *cfs, const char *key)
{
    g_autoptr(QPropertyString) option = get_properties(cfs, key);
    const char *network = q_property_get(option, "network", NULL);

    return network == NULL && strcmp(key, "migration") != 0 ? datacenter_network(cfs, "migration")
                                                            : g_strdup(network);
}

bool
datacenter_is_insecure(CfsClient *cfs, const char *key)
{
    g_autofree char *text = datacenter_text(cfs);

    return datacenter_text_is_insecure(text, key);
}

double
datacenter_max_downtime_s(CfsClient *cfs)
{
    enum { DEFAULT_MAX_DOWNTIME_S = 1 };
    g_autofree char *given = datacenter_get(cfs, "migration_max_downtime");

    return given != NULL ? g_ascii_strtod(given, NULL) : DEFAULT_MAX_DOWNTIME_S;
}

bool
datacenter_postcopy(CfsClient *cfs)
{
    g_autoptr(QPropertyString) option = get_properties(cfs, "migration");

    return q_property_bool(option, "postcopy", false);
}

int
datacenter_max_workers(CfsClient *cfs, int fallback)
{
    g_autofree char *given = datacenter_get(cfs, "max_workers");

    return given != NULL ? (int)g_ascii_strtoll(given, NULL, 10) : fallback;
}
