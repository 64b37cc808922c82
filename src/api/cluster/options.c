#include "api/cluster/options.h"
#include <string.h>
#include "base/property_string.h"
#include "base/section_config.h"
#include "base/text_lines.h"
#include "ha/core/env.h"

/* One "key: value" a line; lines that we do not understand stay as they are. */
#define DATACENTER_FILE "datacenter.cfg"

enum { TEXT_MAX = 65536, NEXT_ID_LOWER = 100, NEXT_ID_UPPER = 1000000 };

/* ------------------------------------------------------------------ property strings */

/* clang-format off */
static const QPropertyRow migration_rows[] = {
    { "type", Q_PROPERTY_STRING, .is_default = true, .words = "secure insecure", .standard = "secure", .doc = "Encrypted or not." },
    { "network", Q_PROPERTY_STRING, .pattern = "[0-9a-fA-F.:]+/[0-9]+", .doc = "CIDR of the network to be used." },
    { 0 },
};
static const QPropertyRow moving_rows[] = {
    { "type", Q_PROPERTY_STRING, .is_default = true, .words = "secure insecure", .standard = "secure", .doc = "Encrypted or not." },
    { "network", Q_PROPERTY_STRING, .pattern = "[0-9a-fA-F.:]+/[0-9]+", .doc = "CIDR of the network to be used." },
    { "postcopy", Q_PROPERTY_BOOL, .standard = "0", .doc = "A guest that does not converge goes ahead of its memory." },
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
static const QPropertyRow next_id_rows[] = {
    { "lower", Q_PROPERTY_INT, .min = 100, .max = 999999999, .standard = "100", .doc = "Lowest id given." },
    { "upper", Q_PROPERTY_INT, .min = 100, .max = 999999999, .standard = "1000000", .doc = "Ids given are below this." },
    { 0 },
};

static const QPropertyRow notify_rows[] = {
    { "fencing", Q_PROPERTY_STRING, .words = "always never", .doc = "Tell of fencing." },
    { "package-updates", Q_PROPERTY_STRING, .words = "auto always never", .standard = "auto", .doc = "Tell of new packages." },
    { "replication", Q_PROPERTY_STRING, .words = "always never", .doc = "Tell of failed replication." },
    { "target-fencing", Q_PROPERTY_STRING, .doc = "Who is told." },
    { "target-package-updates", Q_PROPERTY_STRING, .doc = "Who is told." },
    { "target-replication", Q_PROPERTY_STRING, .doc = "Who is told." },
    { 0 },
};
#define TAG "[a-zA-Z0-9_][a-zA-Z0-9_+.-]*"
#define TAGS TAG "(;" TAG ")*"
#define COLORS TAG "(:[0-9a-fA-F]{6}){1,2}"
static const QPropertyRow tag_style_rows[] = {
    { "case-sensitive", Q_PROPERTY_BOOL, .standard = "0", .doc = "Sort capitals apart." },
    { "color-map", Q_PROPERTY_STRING, .pattern = COLORS "(;" COLORS ")*", .doc = "TAG:RRGGBB[:RRGGBB of the text];…" },
    { "ordering", Q_PROPERTY_STRING, .words = "config alphabetical", .standard = "alphabetical", .doc = "Order of a guest's tags." },
    { "shape", Q_PROPERTY_STRING, .words = "full circle dense none", .standard = "circle", .doc = "In the tree of the web page." },
    { 0 },
};
static const QPropertyRow u2f_rows[] = {
    { "appid", Q_PROPERTY_STRING, .doc = "URL of the application." },
    { "origin", Q_PROPERTY_STRING, .doc = "Where the page comes from." },
    { 0 },
};
static const QPropertyRow user_tag_access_rows[] = {
    { "user-allow", Q_PROPERTY_STRING, .words = "none list existing free", .standard = "free", .doc = "Tags that a user may give." },
    { "user-allow-list", Q_PROPERTY_STRING, .pattern = TAGS, .doc = "Those of 'list'; separated by ;" },
    { 0 },
};
static const QPropertyRow webauthn_rows[] = {
    { "allow-subdomains", Q_PROPERTY_BOOL, .standard = "1", .doc = "The page may come from below the origin." },
    { "id", Q_PROPERTY_STRING, .doc = "Domain that passkeys are for." },
    { "origin", Q_PROPERTY_STRING, .doc = "Where the page comes from." },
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
    { "crs", ha_crs_rows },
    { "ha", ha_option_rows },
    { "migration", moving_rows },
    { "next-id", next_id_rows },
    { "notify", notify_rows },
    { "replication", migration_rows },
    { "tag-style", tag_style_rows },
    { "u2f", u2f_rows },
    { "user-tag-access", user_tag_access_rows },
    { "webauthn", webauthn_rows },
};

#define TEXT(NAME, DOC) { .field = NAME, .kind = API_TEXT, .optional = true, .doc = DOC }
static const ApiParam options[] = {
    TEXT("bwlimit", "Bandwidth limits: migration=KIB,move=KIB,…"),
    { .field = "consent-text", .kind = API_STRING, .optional = true, .max_length = TEXT_MAX, .doc = "Shown on the login page, to everybody, and to be agreed to there: one line, or text in base64." },
    { .field = "console", .kind = API_ENUM, .optional = true, API_VALUES("applet", "vv", "html5", "xtermjs"), .doc = "Only kept, for other tools: the web page has one kind of console." },
    TEXT("crs", "Placement: ha=basic|static|dynamic,ha-rebalance-on-start=1,…"),
    { .field = "description", .kind = API_STRING, .optional = true, .max_length = TEXT_MAX, .doc = "For people." },
    { .field = "email_from", .kind = API_STRING, .optional = true, .doc = "Sender of the mail about failed replication." },
    { .field = "fencing", .kind = API_ENUM, .optional = true, .def = "watchdog", API_VALUES("watchdog", "hardware", "both"), .doc = "What proves that a node is down. Not set: as both, for a power device counts only once it is tested." },
    TEXT("ha", "shutdown_policy=freeze|failover|conditional|migrate,profile=fast|steady|classic"),
    { .field = "http_proxy", .kind = API_STRING, .optional = true, .pattern = "http://.*", .secret = true, .doc = "Proxy for downloads to a storage: http://[USER:PASSWORD@]HOST:PORT." },
    { .field = "keyboard", .kind = API_ENUM, .optional = true, .doc = "Keyboard of guests that name none, from their next start.",
      API_VALUES("de", "de-ch", "da", "en-gb", "en-us", "es", "fi", "fr", "fr-be", "fr-ca", "fr-ch", "hu", "is", "it", "ja", "lt", "mk", "nl", "no", "pl", "pt", "pt-br", "sv", "sl", "tr") },
    { .field = "language", .kind = API_ENUM, .optional = true, .doc = "Language of the web page for whoever has not chosen one. It speaks en and de; others are only kept.",
      API_VALUES("ar", "ca", "da", "de", "en", "es", "eu", "fa", "fr", "hr", "he", "it", "ja", "ka", "kr", "nb", "nl", "nn", "pl", "pt_BR", "ru", "sl", "sv", "tr", "ukr", "zh_CN", "zh_TW") },
    { .field = "mac_prefix", .kind = API_STRING, .optional = true, .def = "BC:24:11", .pattern = "[0-9a-fA-F][02468aceACE](:[0-9a-fA-F]{2}){0,4}:?", .doc = "Begin of generated hardware addresses." },
    { .field = "max_workers", .kind = API_INTEGER, .optional = true, .has_min = true, .min = 1, .doc = "Guests that are started, stopped, moved at once on a node." },
    TEXT("migration", "[type=]secure|insecure,network=CIDR,postcopy=0|1"),
    { .field = "migration_unsecure", .kind = API_BOOLEAN, .optional = true, .doc = "Old form of migration type=insecure." },
    TEXT("next-id", "lower=N,upper=N"),
    TEXT("notify", "Old form of notification settings; only kept."),
    { .field = "registered-tags", .kind = API_STRING, .optional = true, .pattern = TAGS, .doc = "Tags that only administrators give." },
    TEXT("replication", "[type=]secure|insecure,network=CIDR"),
    TEXT("tag-style", "How tags look."),
    TEXT("u2f", "appid=…,origin=…; only kept, see webauthn."),
    TEXT("user-tag-access", "user-allow=none|list|existing|free"),
    TEXT("webauthn", "rp=…,id=…,origin=…"),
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

static const ApiParam *
option_of(const char *key)
{
    for (size_t i = 0; i < G_N_ELEMENTS(options); i++) {
        if (strcmp(options[i].field, key) == 0) {
            return &options[i];
        }
    }
    return NULL;
}

static bool
describe(size_t n, ApiParam *param)
{
    if (n >= G_N_ELEMENTS(options)) {
        return false;
    }
    *param = options[n];
    return true;
}

static bool
check(const char *name, const char *value, GError **error)
{
    const Format *format = format_of(name);
    const QPropertyRow *rows = format != NULL ? format->rows : NULL;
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

static const ApiSplice option_splice = { .describe = describe, .check = check };

/* ------------------------------------------------------------------ the file */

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
    const ApiParam *option = option_of(key);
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
    if (option != NULL && option->kind == API_INTEGER) {
        return q_json_node_int(g_ascii_strtoll(text, NULL, 10));
    }
    if (option != NULL && option->kind == API_BOOLEAN && q_parse_bool(text, &yes)) {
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

static void
take_line(JsonObject *object, GString *description, char *line)
{
    const char *value = q_text_option_split(line);

    if (line[0] == '#') {
        g_string_append_printf(description, "%s\n", line + 1);
    } else if (value != NULL) {
        json_object_set_member(object, line, option_value(line, value));
    }
}

JsonObject *
api_cluster_options_parse(const char *text)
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
api_cluster_options(CfsClient *cfs, GError **error)
{
    g_autoptr(GError) cause = NULL;
    g_autofree char *text = cfs_read(cfs, DATACENTER_FILE, NULL, NULL, &cause);

    if (cause != NULL && !g_error_matches(cause, Q_ERROR, Q_ERROR_NOT_FOUND)) {
        g_propagate_error(error, g_steal_pointer(&cause));
        return NULL;
    }
    return api_cluster_options_parse(text != NULL ? text : "");
}

void
api_cluster_options_hide(JsonObject *answer)
{
    static const char *const open[] = { "console",   "consent-text",    "keyboard", "language",
                                        "tag-style", "user-tag-access", NULL };
    g_autoptr(GList) names = json_object_get_members(answer);

    for (GList *item = names; item != NULL; item = item->next) {
        if (!g_strv_contains(open, item->data)) {
            json_object_remove_member(answer, item->data);
        }
    }
}

static JsonNode *
get_run(ApiCall *call, const void *data, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    JsonObject *answer = cfs != NULL ? api_cluster_options(cfs, error) : NULL;

    if (answer != NULL && !api_may(call, "/", "Sys.Audit")) {
        api_cluster_options_hide(answer);
    }
    return answer != NULL ? q_json_node_object(answer) : NULL;
}

static const ApiMethod get_options = {
    .verb = API_GET,
    .path = "/cluster/options",
    .name = "cluster_options",
    .doc =
        "Options of the cluster; text formats as objects. Without Sys.Audit on / only those that "
        "a page needs for its user.",
    .returns = API_OBJECT,
    .access = "all+",
    .run = get_run,
};

/* ------------------------------------------------------------------ changing it */

typedef struct {
    GHashTable *options;
    char **delete;
} OptionArgs;

static const ApiParam set_params[] = {
    API_PARAM(OptionArgs, options, API_SPLICE, .optional = true, .splice = &option_splice,
              .doc = "Options."),
    API_PARAM(OptionArgs, delete, API_LIST, .optional = true, .format = "pve-configid-list",
              .doc = "Options to go back to their defaults."),
    { 0 },
};

static void
append_description(GString *text, const char *description)
{
    g_auto(GStrv) lines = g_strsplit(description, "\n", -1);

    for (int i = 0; lines[i] != NULL; i++) {
        g_string_append_printf(text, "#%s\n", lines[i]);
    }
}

static bool
is_replaced(const OptionArgs *args, const char *line)
{
    g_autofree char *copy = g_strdup(line);
    bool has_key = q_text_option_split(copy) != NULL;
    const char *key = copy[0] == '#' ? "description" : copy;

    return (has_key || copy[0] == '#')
           && (g_hash_table_contains(args->options, key)
               || (args->delete != NULL
                   && g_strv_contains((const char *const *)args->delete, key)));
}

/* What stays, in its order; then what is set. */
static char *
change(const char *text, gpointer data, GError **error)
{
    const OptionArgs *args = data;
    g_auto(GStrv) lines = lines_of(text);
    GString *fresh = g_string_new(NULL);
    const char *description = g_hash_table_lookup(args->options, "description");

    if (description != NULL) {
        append_description(fresh, description);
    }
    for (int i = 0; lines[i] != NULL; i++) {
        if (lines[i][0] != '\0' && !is_replaced(args, lines[i])) {
            g_string_append_printf(fresh, "%s\n", lines[i]);
        }
    }
    for (size_t i = 0; i < G_N_ELEMENTS(options); i++) {
        const char *key = options[i].field;
        const char *value = g_hash_table_lookup(args->options, key);
        if (value != NULL && strcmp(key, "description") != 0) {
            g_string_append_printf(fresh, "%s: %s\n", key, value);
        }
    }
    return g_string_free(fresh, FALSE);
}

static JsonNode *
set_run(ApiCall *call, const void *data, GError **error)
{
    const OptionArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);

    for (int i = 0; args->delete != NULL && args->delete[i] != NULL; i++) {
        if (option_of(args->delete[i]) == NULL) {
            api_blame(error, "delete", "no such option '%s'", args->delete[i]);
            return NULL;
        }
        if (g_hash_table_contains(args->options, args->delete[i])) {
            api_blame(error, "delete", "option '%s' cannot be set and deleted at once",
                      args->delete[i]);
            return NULL;
        }
    }
    if (cfs == NULL || !cfs_modify(cfs, DATACENTER_FILE, change, (gpointer)args, error)) {
        return NULL;
    }
    return q_json_node_null();
}

static const ApiMethod set_options = {
    .verb = API_PUT,
    .path = "/cluster/options",
    .name = "cluster_set_options",
    .doc = "Set options of the cluster.",
    .params = set_params,
    .access = "perm(/, Sys.Modify)",
    .as_root = true,
    .needs_quorum = true,
    .run = set_run,
};

const ApiMethod *const api_cluster_options_methods[] = { &get_options, &set_options, NULL };
