#include "cfs/datacenter.h"
#include <string.h>
#include "base/property_string.h"
#include "base/round_trip.h"
#include "base/sorted.h"
#include "base/text_lines.h"
#include "cfs/datacenter_merge.h"
#include "cfs/queries.h"
#include "sys/file.h"
#include "sys/paths.h"

/* One "key: value" a line; lines that we do not understand stay as they are. */

enum { FILE_MAX_BYTES = 1024 * 1024, NEXT_ID_LOWER = 100, NEXT_ID_UPPER = 1000000 };

/* ------------------------------------------------------------------ property strings */

/* clang-format off */
static const QPropertyRow migration_rows[] = {
    { "type", Q_PROPERTY_STRING, .is_default = true, .words = "secure insecure", .standard = "secure", .doc = "Transport security." },
    { "network", Q_PROPERTY_STRING, .pattern = "[0-9a-fA-F.:]+/[0-9]+", .doc = "CIDR of the network to be used." },
    { 0 },
};
static const QPropertyRow moving_rows[] = {
    { "type", Q_PROPERTY_STRING, .is_default = true, .words = "secure insecure", .standard = "secure", .doc = "Transport security." },
    { "network", Q_PROPERTY_STRING, .pattern = "[0-9a-fA-F.:]+/[0-9]+", .doc = "CIDR of the network to be used." },
    { "postcopy", Q_PROPERTY_BOOL, .standard = "0", .doc = "Switch to post-copy if a migration does not converge." },
    { 0 },
};
static const QPropertyRow bwlimit_rows[] = {
    { "clone", Q_PROPERTY_NUMBER, .min = 0, .max = 1e15, .doc = "KiB/s." },
    { "default", Q_PROPERTY_NUMBER, .min = 0, .max = 1e15, .doc = "KiB/s." },
    { "migration", Q_PROPERTY_NUMBER, .min = 0, .max = 1e15, .doc = "KiB/s." },
    { "move", Q_PROPERTY_NUMBER, .min = 0, .max = 1e15, .doc = "KiB/s." },
    { "restore", Q_PROPERTY_NUMBER, .min = 0, .max = 1e15, .doc = "KiB/s." },
    { 0 },
};
static const QPropertyRow ha_rows[] = {
    { "shutdown_policy", Q_PROPERTY_STRING, .words = "freeze failover conditional migrate",
      .standard = "conditional", .doc = "How HA resources are treated when their node shuts down." },
    { "profile", Q_PROPERTY_STRING, .words = "fast steady classic", .standard = "fast", .doc = "A preset for the tolerance: 4, 5 or 58 s with up to 8 nodes." },
    { "overcommit", Q_PROPERTY_BOOL, .standard = "1", .doc = "Recover a VM even if no node has its memory left. With 0, the VMs that are last in the start order wait for memory instead." },
    { "grace", Q_PROPERTY_INT, .min = 0, .max = 3600, .standard = "60", .doc = "Seconds that the cluster waits for missing nodes after it had lost quorum, before it recovers their VMs." },
    { "tolerance", Q_PROPERTY_INT, .min = 1, .max = 3600, .doc = "Seconds that HA VMs keep running on a node without quorum. Overrides the profile; failover takes at least 5 s longer than this." },
    { 0 },
};
static const QPropertyRow crs_rows[] = {
    { "ha", Q_PROPERTY_STRING, .words = "basic static dynamic", .standard = "basic", .doc = "Placement." },
    { "ha-rebalance-on-start", Q_PROPERTY_BOOL, .standard = "0", .doc = "Select the best node at each start." },
    { "ha-auto-rebalance", Q_PROPERTY_BOOL, .standard = "0", .doc = "Migrate HA resources when the load is unbalanced." },
    { "ha-auto-rebalance-threshold", Q_PROPERTY_NUMBER, .min = 0, .max = 1e6, .standard = "0.3", .doc = "Tolerated imbalance." },
    { "ha-auto-rebalance-method", Q_PROPERTY_STRING, .words = "bruteforce topsis", .standard = "bruteforce", .doc = "Method that selects a migration." },
    { "ha-auto-rebalance-hold-duration", Q_PROPERTY_NUMBER, .min = 0, .max = 1e6, .standard = "3", .doc = "Number of rounds that the imbalance must last." },
    { "ha-auto-rebalance-margin", Q_PROPERTY_NUMBER, .min = 0, .max = 1e6, .standard = "0.1", .doc = "Minimum improvement that a migration must bring." },
    { 0 },
};
static const QPropertyRow next_id_rows[] = {
    { "lower", Q_PROPERTY_INT, .min = 100, .max = 999999999, .standard = "100", .doc = "Lowest VM ID to suggest." },
    { "upper", Q_PROPERTY_INT, .min = 100, .max = 999999999, .standard = "1000000", .doc = "Upper bound (exclusive) of suggested VM IDs." },
    { 0 },
};

static const QPropertyRow notify_rows[] = {
    { "fencing", Q_PROPERTY_STRING, .words = "always never", .doc = "Notify about fencing." },
    { "package-updates", Q_PROPERTY_STRING, .words = "auto always never", .standard = "auto", .doc = "Notify about package updates." },
    { "replication", Q_PROPERTY_STRING, .words = "always never", .doc = "Notify about failed replication." },
    { "target-fencing", Q_PROPERTY_STRING, .doc = "Notification target." },
    { "target-package-updates", Q_PROPERTY_STRING, .doc = "Notification target." },
    { "target-replication", Q_PROPERTY_STRING, .doc = "Notification target." },
    { 0 },
};
#define COLORS DATACENTER_TAG "(:[0-9a-fA-F]{6}){1,2}"
static const QPropertyRow tag_style_rows[] = {
    { "case-sensitive", Q_PROPERTY_BOOL, .standard = "0", .doc = "Sort case-sensitively." },
    { "color-map", Q_PROPERTY_STRING, .pattern = COLORS "(;" COLORS ")*", .doc = "TAG:RRGGBB[:RRGGBB of the text];…" },
    { "ordering", Q_PROPERTY_STRING, .words = "config alphabetical", .standard = "alphabetical", .doc = "Order of a VM's tags." },
    { "shape", Q_PROPERTY_STRING, .words = "full circle dense none", .standard = "circle", .doc = "Shape of tags in the web console's tree." },
    { 0 },
};
static const QPropertyRow u2f_rows[] = {
    { "appid", Q_PROPERTY_STRING, .doc = "URL of the application." },
    { "origin", Q_PROPERTY_STRING, .doc = "Origin of the web console." },
    { 0 },
};
static const QPropertyRow user_tag_access_rows[] = {
    { "user-allow", Q_PROPERTY_STRING, .words = "none list existing free", .standard = "free", .doc = "Tags that users may set." },
    { "user-allow-list", Q_PROPERTY_STRING, .pattern = DATACENTER_TAGS, .doc = "The tags for mode 'list', separated by ;" },
    { 0 },
};
static const QPropertyRow webauthn_rows[] = {
    { "allow-subdomains", Q_PROPERTY_BOOL, .standard = "1", .doc = "Allow subdomains of the origin." },
    { "id", Q_PROPERTY_STRING, .doc = "Domain that passkeys are for." },
    { "origin", Q_PROPERTY_STRING, .doc = "Origin of the web console." },
    { "rp", Q_PROPERTY_STRING, .doc = "Name shown to the user." },
    { 0 },
};

typedef struct {
    const char *key;
    const QPropertyRow *rows;
    bool stays_text; /* clients want it as it is written */
} Format;
static const Format formats[] = {
    { "bwlimit", bwlimit_rows, .stays_text = true },
    { "crs", crs_rows },
    { "ha", ha_rows },
    { "migration", moving_rows },
    { "next-id", next_id_rows },
    { "notify", notify_rows },
    { "replication", migration_rows },
    { "tag-style", tag_style_rows },
    { "u2f", u2f_rows },
    { "user-tag-access", user_tag_access_rows },
    { "webauthn", webauthn_rows },
};

/* clang-format on */

static const Format *
format_of(const char *key)
{
    for (size_t i = 0; i < G_N_ELEMENTS(formats); i++) {
        if (strcmp(formats[i].key, key) == 0) {
            return &formats[i];
        }
    }
    return NULL;
}

const QPropertyRow *
datacenter_properties(const char *name)
{
    const Format *format = format_of(name);

    return format != NULL ? format->rows : NULL;
}

bool
datacenter_check(const char *name, const char *value, GError **error)
{
    const QPropertyRow *rows = datacenter_properties(name);
    g_autoptr(QPropertyString) parsed =
        rows != NULL ? q_property_string_parse(rows, value, Q_PROPERTY_STRICT, error) : NULL;

    if (strpbrk(value, "\r\n") != NULL && strcmp(name, "description") != 0) {
        return q_set_error(error, Q_ERROR_INVALID, "must be one line");
    }
    if (rows == next_id_rows && parsed != NULL
        && q_property_int(parsed, "lower", NEXT_ID_LOWER)
               >= q_property_int(parsed, "upper", NEXT_ID_UPPER)) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "'lower' must be below 'upper': no id would be free");
    }
    return rows == NULL || parsed != NULL;
}

static JsonNode *
tag_list(const char *text)
{
    g_auto(GStrv) tags = g_strsplit_set(text, ";,", -1);
    JsonArray *list = json_array_new();

    for (char **tag = tags; *tag != NULL; tag++) {
        if (**tag != '\0') {
            json_array_add_string_element(list, *tag);
        }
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
    const Format *format = format_of(key);

    g_autoptr(QPropertyString) parsed =
        format != NULL && !format->stays_text
            ? q_property_string_parse(format->rows, text, Q_PROPERTY_LENIENT, NULL)
            : NULL;
    bool yes;

    if (parsed != NULL) {
        return parts(parsed, format->rows);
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
    if (q_is_word_of("migration_unsecure pve-compat", key) && q_parse_bool(text, &yes)) {
        return q_json_node_int(yes);
    }
    return q_json_node_string(text);
}

/* Notes keep the blanks at the end of their lines: in Markdown two of them break the line. */
static char **
lines_of(const char *text)
{
    char **lines = q_text_lines(text);
    g_auto(GStrv) written = g_strsplit(text != NULL ? text : "", "\n", -1);

    for (int i = 0; lines[i] != NULL && written[i] != NULL; i++) {
        if (written[i][0] == '#' && strchr(written[i], '\r') == NULL) {
            g_free(lines[i]);
            lines[i] = q_text_utf8(written[i]);
        }
    }
    return lines;
}

char *
datacenter_split_line(char *line)
{
    static const char underscored[] =
        "email_from http_proxy mac_prefix max_workers migration_unsecure";
    char *value = q_text_option_split(line);

    if (value != NULL && !q_is_word_of(underscored, g_strdelimit(line, "-", '_'))) {
        g_strdelimit(line, "_", '-');
    }
    return value;
}

static void
take_line(JsonObject *object, GString *description, char *line)
{
    const char *value = datacenter_split_line(line);

    if (line[0] == '#') {
        g_string_append_printf(description, "%s\n", line + 1);
    } else if (value != NULL) {
        json_object_set_member(object, line, option_value(line, value));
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
        const Format *format = format_of(key);

        if (format != NULL && format->rows != NULL) {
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
    g_autoptr(GHashTable) changes = datacenter_merge(text, args->options, args->delete, NULL);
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
datacenter_update(CfsClient *cfs, GHashTable *options, char **delete, GError **error)
{
    Update update = { options, delete };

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

/* One property at a time, so that a bad one leaves the others in force. */
static void
take_ha_properties(HaDatacenter *options, const char *key, const char *value, GPtrArray *warnings)
{
    const QPropertyRow *rows = format_of(key)->rows;
    g_auto(GStrv) properties = g_strsplit(value, ",", -1);

    for (char **property = properties; *property != NULL; property++) {
        g_autoptr(GError) error = NULL;
        g_autoptr(QPropertyString) one =
            q_property_string_parse(rows, *property, Q_PROPERTY_STRICT, &error);

        if (one == NULL) {
            warn_ignored(warnings, key, error->message);
        }
        for (const QPropertyRow *row = rows; one != NULL && row->name != NULL; row++) {
            if (q_property_get(one, row->name, NULL) != NULL) {
                ha_datacenter_set(options, key, row->name, q_property_get(one, row->name, NULL));
            }
        }
    }
}

static void
take_ha_option(HaDatacenter *options, const char *key, const char *value, GPtrArray *warnings)
{
    guint64 workers;

    if (strcmp(key, "fencing") == 0) {
        if (!ha_datacenter_set(options, key, "", value)) {
            warn_ignored(warnings, key, "expected watchdog, hardware or both");
        }
    } else if (strcmp(key, "max_workers") != 0) {
        take_ha_properties(options, key, value, warnings);
    } else if (g_ascii_string_to_unsigned(value, 10, 1, G_MAXINT16, &workers, NULL)) {
        options->max_workers = (int)workers;
    } else {
        warn_ignored(warnings, key, "expected a number of at least 1");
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
        g_autofree char *value = q_text_option(text, keys[i]);

        if (value != NULL) {
            take_ha_option(options, keys[i], value, warnings);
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
    g_autofree char *text = q_file_read(Q_PVE_DIR "/" DATACENTER_FILE, FILE_MAX_BYTES, NULL, NULL);

    return q_text_option(text, key);
}

char *
datacenter_get(CfsClient *cfs, const char *key)
{
    g_autofree char *text = datacenter_text(cfs);

    return q_text_option(text, key);
}

static QPropertyString *
get_properties(CfsClient *cfs, const char *key)
{
    g_autofree char *text = datacenter_get(cfs, key);

    return text != NULL
               ? q_property_string_parse(format_of(key)->rows, text, Q_PROPERTY_LENIENT, NULL)
               : NULL;
}

char *
datacenter_network(CfsClient *cfs, const char *key)
{
    g_autoptr(QPropertyString) option = get_properties(cfs, key);
    const char *network = option != NULL ? q_property_get(option, "network", NULL) : NULL;

    return network == NULL && strcmp(key, "migration") != 0 ? datacenter_network(cfs, "migration")
                                                            : g_strdup(network);
}

bool
datacenter_is_insecure(CfsClient *cfs, const char *key)
{
    g_autoptr(QPropertyString) option = get_properties(cfs, key);
    const char *type = option != NULL ? q_property_get(option, "type", NULL) : NULL;
    g_autofree char *deprecated = type == NULL && strcmp(key, "migration") == 0
                                      ? datacenter_get(cfs, "migration_unsecure")
                                      : NULL;
    bool unsecure = false;

    return g_strcmp0(type, "insecure") == 0
           || (deprecated != NULL && q_parse_bool(deprecated, &unsecure) && unsecure);
}

double
datacenter_max_downtime_s(CfsClient *cfs)
{
    enum { DEFAULT_MAX_DOWNTIME_S = 1 };
    g_autofree char *given = datacenter_get(cfs, "migration_max_downtime");
    double limit_s = given != NULL ? g_ascii_strtod(given, NULL) : 0;

    return limit_s > 0 ? MIN(limit_s, DATACENTER_DOWNTIME_MAX_S) : DEFAULT_MAX_DOWNTIME_S;
}

bool
datacenter_postcopy(CfsClient *cfs)
{
    g_autoptr(QPropertyString) option = get_properties(cfs, "migration");

    return option != NULL && q_property_bool(option, "postcopy", false);
}

int
datacenter_max_workers(CfsClient *cfs, int fallback)
{
    g_autofree char *given = datacenter_get(cfs, "max_workers");
    gint64 workers = fallback;

    if (given != NULL) {
        g_ascii_string_to_signed(given, 10, 1, G_MAXINT, &workers, NULL);
    }
    return (int)workers;
}
