#include "base/datacenter_cfg.h"
#include <string.h>
#include "base/ip.h"
#include "base/text_lines.h"

enum { TEXT_MAX = 65536, NEXT_ID_LOWER = 100, NEXT_ID_UPPER = 1000000 };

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
    { "reboot_wait", Q_PROPERTY_INT, .min = 0, .max = 86400, .standard = "300", .doc = "Seconds that HA VMs wait for their node to return from a reboot, before they start on another node. Not with the shutdown policy freeze." },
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
static const QPropertyRow history_rows[] = {
    { "days", Q_PROPERTY_INT, .min = 1, .max = 3650, .standard = "90", .doc = "Days for which changes of the configuration are kept." },
    { "size", Q_PROPERTY_INT, .min = 1, .max = 256, .standard = "64", .doc = "MiB that earlier versions may take on each node." },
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

const QKey datacenter_options[] = {
    { "bwlimit", Q_KEY_TEXT, .properties = bwlimit_rows, .doc = "Bandwidth limits: migration=KIB,move=KIB,…" },
    { "consent-text", Q_KEY_STRING, .max_length = TEXT_MAX, .doc = "Text that users must accept on the login page: one line, or base64." },
    { "console", Q_KEY_ENUM, .is_tolerated = true, Q_VALUES("applet", "vv", "html5", "xtermjs"), .doc = "Stored for other tools; the web console has only one console type." },
    { "crs", Q_KEY_TEXT, .properties = crs_rows, .doc = "Placement: ha=basic|static|dynamic,ha-rebalance-on-start=1,…" },
    { "description", Q_KEY_STRING, .max_length = TEXT_MAX, .doc = "Free-form description." },
    { "email_from", Q_KEY_STRING, .doc = "Sender of notification mails whose target has no from-address." },
    { "fencing", Q_KEY_ENUM, .standard = "watchdog", Q_VALUES("watchdog", "hardware", "both"), .doc = "Fencing method. The default acts as both; a fence device is used only after it has been tested." },
    { "ha", Q_KEY_TEXT, .properties = ha_rows, .doc = "shutdown_policy=freeze|failover|conditional|migrate,profile=fast|steady|classic,tolerance=SECONDS,grace=SECONDS,reboot_wait=SECONDS,overcommit=0|1" },
    { "history", Q_KEY_TEXT, .properties = history_rows, .doc = "Limits of the configuration history: days=N,size=MIB" },
    { "http_proxy", Q_KEY_STRING, .is_tolerated = true, .pattern = "http://.*", .secret = true, .doc = "Proxy for downloads to a storage: http://[USER:PASSWORD@]HOST:PORT." },
    { "keyboard", Q_KEY_ENUM, .doc = "Default keyboard layout of VMs, from their next start.",
      Q_VALUES("de", "de-ch", "da", "en-gb", "en-us", "es", "fi", "fr", "fr-be", "fr-ca", "fr-ch", "hu", "is", "it", "ja", "lt", "mk", "nl", "no", "pl", "pt", "pt-br", "sv", "sl", "tr") },
    { "language", Q_KEY_ENUM, .is_tolerated = true, .doc = "Default language of the web console. It supports en and de; other values are only stored.",
      Q_VALUES("ar", "ca", "da", "de", "en", "es", "eu", "fa", "fr", "hr", "he", "it", "ja", "ka", "kr", "nb", "nl", "nn", "pl", "pt_BR", "ru", "sl", "sv", "tr", "ukr", "zh_CN", "zh_TW") },
    { "mac_prefix", Q_KEY_STRING, .pattern = "[0-9a-fA-F][02468aceACE](:[0-9a-fA-F]{2}){0,4}:?", .doc = "Prefix of generated MAC addresses. Without it they are random and locally administered." },
    { "max_workers", Q_KEY_INT, Q_MIN(1), .doc = "Maximum number of VMs that a node starts, stops or migrates in parallel. HA counts recoveries, other starts and kills separately." },
    { "migration", Q_KEY_TEXT, .properties = moving_rows, .doc = "[type=]secure|insecure,network=CIDR,postcopy=0|1" },
    { "migration_max_downtime", Q_KEY_NUMBER, Q_MIN(0.001), .max = DATACENTER_DOWNTIME_MAX_S, .standard = "1", .doc = "Seconds up to which the allowed downtime rises while a migration does not converge." },
    { "migration_unsecure", Q_KEY_BOOL, .doc = "Deprecated form of migration type=insecure." },
    { "next-id", Q_KEY_TEXT, .properties = next_id_rows, .doc = "lower=N,upper=N" },
    { "notify", Q_KEY_TEXT, .properties = notify_rows, .doc = "Deprecated notification settings; only stored." },
    { "registered-tags", Q_KEY_STRING, .is_tolerated = true, .max_length = TEXT_MAX, .pattern = DATACENTER_TAGS, .doc = "Tags that only administrators can set." },
    { "replication", Q_KEY_TEXT, .properties = migration_rows, .doc = "[type=]secure|insecure,network=CIDR" },
    { "summary-schedule", Q_KEY_STRING, .max_length = 128, .pattern = "[^#]+", .format = "pve-calendar-event", .since = 6, .doc = "When `pvecm summary` is sent as a notification, as a calendar event." },
    { "tag-style", Q_KEY_TEXT, .properties = tag_style_rows, .max_length = TEXT_MAX, .doc = "Appearance of tags." },
    { "u2f", Q_KEY_TEXT, .properties = u2f_rows, .doc = "appid=…,origin=…; only stored, see webauthn." },
    { "user-tag-access", Q_KEY_TEXT, .properties = user_tag_access_rows, .max_length = TEXT_MAX, .doc = "user-allow=none|list|existing|free" },
    { "webauthn", Q_KEY_TEXT, .properties = webauthn_rows, .doc = "rp=…,id=…,origin=…" },
    { 0 },
};
/* clang-format on */

const QKey *
datacenter_option(const char *name)
{
    return q_key_find(datacenter_options, NULL, name);
}

const QPropertyRow *
datacenter_properties(const char *name)
{
    const QKey *option = datacenter_option(name);

    return option != NULL ? option->properties : NULL;
}

char *
datacenter_split_line(char *line)
{
    char *value = q_text_option_split(line);

    if (value != NULL && datacenter_option(g_strdelimit(line, "-", '_')) == NULL) {
        g_strdelimit(line, "_", '-');
    }
    return value;
}

/* ------------------------------------------------------------------ checks */

static bool
check_properties(const QPropertyRow *rows, const char *value, GError **error)
{
    g_autoptr(QPropertyString) parsed =
        q_property_string_parse(rows, value, Q_PROPERTY_STRICT, error);
    QCidr prefix;

    if (parsed == NULL) {
        return false;
    }
    if (rows == next_id_rows
        && q_property_int(parsed, "lower", NEXT_ID_LOWER)
               >= q_property_int(parsed, "upper", NEXT_ID_UPPER)) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "'lower' must be below 'upper': no id would be free");
    }
    const char *network = q_property_get(parsed, "network", NULL);
    return network == NULL || q_cidr_parse(network, &prefix)
           || q_set_error(error, Q_ERROR_INVALID, "network: '%s' is not a network", network);
}

static bool
check_value(const QKey *option, const char *value, GError **error)
{
    return option->properties != NULL ? check_properties(option->properties, value, error)
                                      : q_key_check(option, value, error);
}

bool
datacenter_check(const char *name, const char *value, GError **error)
{
    const QKey *option = datacenter_option(name);

    if (strpbrk(value, "\r\n") != NULL && strcmp(name, "description") != 0) {
        return q_set_error(error, Q_ERROR_INVALID, "must be one line");
    }
    return option == NULL || check_value(option, value, error);
}

/* ------------------------------------------------------------------ the values in force */

static void
report(GPtrArray *problems, const char *message)
{
    if (problems != NULL) {
        g_ptr_array_add(problems, g_strdup(message));
    }
}

/* Returns: (nullable): the row of the key that @part sets, if @part is in force */
static const QPropertyRow *
effective_row(const QPropertyRow *rows, const char *part, GError **error)
{
    g_autoptr(QPropertyString) parsed =
        q_property_string_parse(rows, part, Q_PROPERTY_LENIENT, error);
    const QPropertyRow *row = rows;

    while (parsed != NULL && row->name != NULL && q_property_get(parsed, row->name, NULL) == NULL) {
        row++;
    }
    if (parsed == NULL || row->name == NULL) {
        return NULL;
    }
    if (row->pattern != NULL) {
        return row;
    }
    g_autoptr(QPropertyString) valid =
        q_property_string_parse(rows, part, Q_PROPERTY_STRICT, error);
    return valid != NULL ? row : NULL;
}

static char *
effective_properties(const QPropertyRow *rows, const char *written, GPtrArray *problems)
{
    g_auto(GStrv) parts = g_strsplit(written, ",", -1);
    g_autoptr(GPtrArray) kept = g_ptr_array_new(), kept_rows = g_ptr_array_new();
    bool has_invalid = false;
    guint place;

    for (char **part = parts; *part != NULL; part++) {
        g_autoptr(GError) error = NULL;
        const QPropertyRow *row = effective_row(rows, g_strstrip(*part), &error);

        if (error != NULL) {
            report(problems, error->message);
            has_invalid = true;
        } else if (row != NULL && g_ptr_array_find(kept_rows, row, &place)) {
            report(problems, "a key is given twice; the last one counts");
            kept->pdata[place] = *part;
        } else if (row != NULL) {
            g_ptr_array_add(kept_rows, (gpointer)row);
            g_ptr_array_add(kept, *part);
        }
    }
    /* A mistyped restriction must not permit everything. */
    if (rows == user_tag_access_rows && has_invalid
        && !g_ptr_array_find(kept_rows, &rows[0], NULL)) {
        g_ptr_array_add(kept, (char *)"user-allow=none");
    }
    g_ptr_array_add(kept, NULL);
    return kept->len > 1 ? g_strjoinv(",", (char **)kept->pdata) : NULL;
}

char *
datacenter_without_comment(const char *name, const char *written)
{
    const QKey *option = datacenter_option(name);
    bool is_text = option == NULL || (option->kind == Q_KEY_STRING && option->pattern == NULL)
                   || q_is_word_of("http_proxy notify u2f webauthn", name);
    char *value = g_strdup(written);

    for (char *c = value; !is_text && c != NULL && *c != '\0'; c++) {
        if (g_ascii_isspace(c[0]) && c[1] == '#') {
            *c = '\0';
            return g_strchomp(value);
        }
    }
    return value;
}

char *
datacenter_effective(const char *name, const char *written, GPtrArray *problems)
{
    const QKey *option = datacenter_option(name);
    g_autofree char *plain = datacenter_without_comment(name, written);
    g_autoptr(GError) error = NULL;

    /* Release 0.5.0 has these options. Their lines stay until the conversion removes them. */
    if (plain == NULL || (option == NULL && q_is_word_of("pve-compat confine", name))) {
        return NULL;
    }
    if (option == NULL) {
        report(problems, "unknown option");
        return g_strdup(plain);
    }
    if (option->properties != NULL) {
        char *value = effective_properties(option->properties, plain, problems);

        if (problems != NULL && value != NULL && !check_value(option, value, &error)) {
            report(problems, error->message);
        }
        return value;
    }
    if (!check_value(option, plain, &error)) {
        report(problems, error->message);
        return option->is_tolerated ? g_strdup(plain) : NULL;
    }
    if (option->max > 0 && g_ascii_strtod(plain, NULL) > option->max) {
        report(problems, "the value is too large; using the maximum");
        return g_strdup_printf("%.0f", option->max);
    }
    return g_strdup(plain);
}

char *
datacenter_value(const char *text, const char *name)
{
    g_autofree char *written = q_text_option(text, name);

    return datacenter_effective(name, written, NULL);
}

QPropertyString *
datacenter_parts(const char *text, const char *name)
{
    g_autofree char *value = datacenter_value(text, name);

    return q_property_string_parse(datacenter_properties(name), value != NULL ? value : "",
                                   Q_PROPERTY_LENIENT, NULL);
}

GPtrArray *
datacenter_problems(const char *text)
{
    GPtrArray *problems = g_ptr_array_new_with_free_func(g_free);
    g_auto(GStrv) lines = q_text_lines(text);
    g_autoptr(GHashTable) seen = g_hash_table_new(g_str_hash, g_str_equal);

    for (int i = 0; lines[i] != NULL; i++) {
        g_autofree char *excerpt = q_text_excerpt(g_strchug(lines[i]));
        const char *value = datacenter_split_line(lines[i]);
        g_autoptr(GPtrArray) found = g_ptr_array_new_with_free_func(g_free);

        if (value == NULL && *excerpt != '\0' && *excerpt != '#') {
            report(found, "expected 'KEY: VALUE'");
        } else if (value != NULL && !g_hash_table_add(seen, lines[i])) {
            report(found, "the option is set twice; the last line counts");
        }
        g_free(datacenter_effective(lines[i], value, found));
        for (guint k = 0; k < found->len; k++) {
            g_ptr_array_add(problems, g_strdup_printf("line %d: '%s': %s", i + 1, excerpt,
                                                      (char *)found->pdata[k]));
        }
    }
    return problems;
}

bool
datacenter_text_is_insecure(const char *text, const char *name)
{
    g_autoptr(QPropertyString) option = datacenter_parts(text, name);
    const char *type = q_property_get(option, "type", NULL);
    g_autofree char *deprecated = type == NULL && strcmp(name, "migration") == 0
                                      ? datacenter_value(text, "migration_unsecure")
                                      : NULL;
    bool unsecure = false;

    return g_strcmp0(type, "insecure") == 0
           || (deprecated != NULL && q_parse_bool(deprecated, &unsecure) && unsecure);
}
