#include "api/cluster/options.h"
#include <string.h>
#include "base/property_string.h"
#include "base/text_lines.h"
#include "cfs/datacenter.h"
#include "cfs/datacenter_merge.h"

enum { TEXT_MAX = 65536 };

/* clang-format off */
#define TEXT(NAME, DOC) { .field = NAME, .kind = API_TEXT, .optional = true, .doc = DOC }
static const ApiParam options[] = {
    TEXT("bwlimit", "Bandwidth limits: migration=KIB,move=KIB,…"),
    { .field = "consent-text", .kind = API_STRING, .optional = true, .max_length = TEXT_MAX, .doc = "Text that users must accept on the login page: one line, or base64." },
    { .field = "console", .kind = API_ENUM, .optional = true, API_VALUES("applet", "vv", "html5", "xtermjs"), .doc = "Stored for other tools; the web console has only one console type." },
    TEXT("crs", "Placement: ha=basic|static|dynamic,ha-rebalance-on-start=1,…"),
    { .field = "description", .kind = API_STRING, .optional = true, .max_length = TEXT_MAX, .doc = "Free-form description." },
    { .field = "email_from", .kind = API_STRING, .optional = true, .doc = "Sender of notification mails whose target has no from-address." },
    { .field = "fencing", .kind = API_ENUM, .optional = true, .def = "watchdog", API_VALUES("watchdog", "hardware", "both"), .doc = "Fencing method. The default acts as both; a fence device is used only after it has been tested." },
    TEXT("ha", "shutdown_policy=freeze|failover|conditional|migrate,profile=fast|steady|classic,tolerance=SECONDS,grace=SECONDS,overcommit=0|1"),
    { .field = "http_proxy", .kind = API_STRING, .optional = true, .pattern = "http://.*", .secret = true, .doc = "Proxy for downloads to a storage: http://[USER:PASSWORD@]HOST:PORT." },
    { .field = "keyboard", .kind = API_ENUM, .optional = true, .doc = "Default keyboard layout of VMs, from their next start.",
      API_VALUES("de", "de-ch", "da", "en-gb", "en-us", "es", "fi", "fr", "fr-be", "fr-ca", "fr-ch", "hu", "is", "it", "ja", "lt", "mk", "nl", "no", "pl", "pt", "pt-br", "sv", "sl", "tr") },
    { .field = "language", .kind = API_ENUM, .optional = true, .doc = "Default language of the web console. It supports en and de; other values are only stored.",
      API_VALUES("ar", "ca", "da", "de", "en", "es", "eu", "fa", "fr", "hr", "he", "it", "ja", "ka", "kr", "nb", "nl", "nn", "pl", "pt_BR", "ru", "sl", "sv", "tr", "ukr", "zh_CN", "zh_TW") },
    { .field = "mac_prefix", .kind = API_STRING, .optional = true, .pattern = "[0-9a-fA-F][02468aceACE](:[0-9a-fA-F]{2}){0,4}:?", .doc = "Prefix of generated MAC addresses. Without it they are random and locally administered." },
    { .field = "max_workers", .kind = API_INTEGER, .optional = true, .has_min = true, .min = 1, .doc = "Maximum number of VMs that a node starts, stops or migrates in parallel." },
    TEXT("migration", "[type=]secure|insecure,network=CIDR,postcopy=0|1"),
    { .field = "migration_max_downtime", .kind = API_NUMBER, .optional = true, API_MIN(0.001), API_MAX(DATACENTER_DOWNTIME_MAX_S), .def = "1", .doc = "Seconds up to which the allowed downtime rises while a migration does not converge." },
    { .field = "migration_unsecure", .kind = API_BOOLEAN, .optional = true, .doc = "Deprecated form of migration type=insecure." },
    TEXT("next-id", "lower=N,upper=N"),
    TEXT("notify", "Deprecated notification settings; only stored."),
    { .field = "pve-compat", .kind = API_BOOLEAN, .optional = true, .def = "0", .doc = "Respond as Proxmox VE does where its clients depend on it, and keep the settings that they do not know." },
    { .field = "registered-tags", .kind = API_STRING, .optional = true, .max_length = TEXT_MAX, .pattern = DATACENTER_TAGS, .doc = "Tags that only administrators can set." },
    TEXT("replication", "[type=]secure|insecure,network=CIDR"),
    { .field = "tag-style", .kind = API_TEXT, .optional = true, .max_length = TEXT_MAX, .doc = "Appearance of tags." },
    TEXT("u2f", "appid=…,origin=…; only stored, see webauthn."),
    { .field = "user-tag-access", .kind = API_TEXT, .optional = true, .max_length = TEXT_MAX, .doc = "user-allow=none|list|existing|free" },
    TEXT("webauthn", "rp=…,id=…,origin=…"),
};
/* clang-format on */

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
    param->properties = datacenter_properties(param->field);
    return true;
}

static const ApiSplice option_splice = { .describe = describe, .check = datacenter_check };

/* ------------------------------------------------------------------ the file */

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

static bool
check_line(const char *key, const char *value, GError **error)
{
    const ApiParam *option = option_of(key);
    bool yes;

    if (option == NULL) {
        return q_set_error(error, Q_ERROR_INVALID, "unknown option");
    }
    if (option->kind == API_ENUM && !g_strv_contains(option->values, value)) {
        g_autofree char *values = g_strjoinv(", ", (char **)option->values);
        return q_set_error(error, Q_ERROR_INVALID, "expected one of %s", values);
    }
    if (option->kind == API_INTEGER
        && !g_ascii_string_to_signed(value, 10, 1, G_MAXINT, NULL, NULL)) {
        return q_set_error(error, Q_ERROR_INVALID, "expected a number from 1");
    }
    if ((option->kind == API_BOOLEAN && !q_parse_bool(value, &yes))
        || (option->pattern != NULL && !q_matches(option->pattern, value))) {
        return q_set_error(error, Q_ERROR_INVALID, "invalid value");
    }
    return datacenter_check(key, value, error);
}

GPtrArray *
api_cluster_options_problems(const char *text)
{
    GPtrArray *problems = g_ptr_array_new_with_free_func(g_free);
    g_auto(GStrv) lines = q_text_lines(text);
    g_autoptr(GHashTable) seen = g_hash_table_new(g_str_hash, g_str_equal);

    for (int i = 0; lines[i] != NULL; i++) {
        g_autofree char *excerpt = q_text_excerpt(g_strchug(lines[i]));
        const char *value = datacenter_split_line(lines[i]);
        g_autoptr(GError) error = NULL;
        const char *problem = NULL;

        if (value == NULL) {
            problem = *excerpt != '\0' && *excerpt != '#' ? "expected 'KEY: VALUE'" : NULL;
        } else if (!g_hash_table_add(seen, lines[i])) {
            problem = "the option is set twice; the last line counts";
        } else if (!check_line(lines[i], value, &error)) {
            problem = error->message;
        }
        if (problem != NULL) {
            g_ptr_array_add(problems,
                            g_strdup_printf("line %d: '%s': %s", i + 1, excerpt, problem));
        }
    }
    return problems;
}

static void
warn_about_lines(ApiCall *call, CfsClient *cfs)
{
    g_autofree char *text = datacenter_text(cfs);
    g_autoptr(GPtrArray) problems = api_cluster_options_problems(text);

    for (guint i = 0; i < problems->len; i++) {
        api_warn(call, DATACENTER_FILE ": %s", (char *)problems->pdata[i]);
    }
}

static JsonNode *
get_run(ApiCall *call, const void *data, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    JsonObject *answer = cfs != NULL ? datacenter_read(cfs, error) : NULL;

    if (answer != NULL && !api_may(call, "/", "Sys.Audit")) {
        api_cluster_options_hide(answer);
    } else if (answer != NULL && call->is_cli) {
        warn_about_lines(call, cfs);
    }
    return answer != NULL ? q_json_node_object(answer) : NULL;
}

static const ApiMethod get_options = {
    .verb = API_GET,
    .path = "/cluster/options",
    .name = "cluster_options",
    .doc = "Datacenter options, with property strings as objects. Without Sys.Audit on /, only "
           "those that the web console needs.",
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
    API_PARAM(OptionArgs, delete, API_LIST, .optional = true,
              .doc = "Options to reset to their defaults, or single keys such as ha.tolerance."),
    { 0 },
};

static void
report_no_effect(ApiCall *call, GHashTable *changed)
{
    /* Option, pattern of its values, reason. */
    static const char *const unused[][3] = {
        { "console", "applet|vv", "the web console has only noVNC and xterm.js" },
        { "language", "(?!(en|de)$).*", "the web console has only English and German" },
        { "notify", ".*", "use /cluster/notifications" },
        { "u2f", ".*", "use webauthn" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(unused); i++) {
        const char *value = g_hash_table_lookup(changed, unused[i][0]);

        if (value != NULL && q_matches(unused[i][1], value)) {
            g_autofree char *text =
                g_strdup_printf("%s: has no effect: %s", unused[i][0], unused[i][2]);
            api_caution(call, text);
        }
    }
}

/* @name: an option or "OPTION.KEY" */
static bool
is_set(GHashTable *changed, const char *name)
{
    g_auto(GStrv) parts = g_strsplit(name, ".", 2);
    const char *value = g_hash_table_lookup(changed, parts[0]);

    if (value == NULL || parts[1] == NULL) {
        return value != NULL;
    }
    g_autoptr(QPropertyString) parsed =
        q_property_string_parse(datacenter_properties(parts[0]), value, Q_PROPERTY_LENIENT, NULL);
    return parsed != NULL && q_property_get(parsed, parts[1], NULL) != NULL;
}

/* @before: (nullable): the file before the change */
static void
report_kept(ApiCall *call, const OptionArgs *args, const char *before)
{
    g_autoptr(GPtrArray) kept = g_ptr_array_new_with_free_func(g_free);

    g_hash_table_unref(datacenter_merge(before, args->options, args->delete, kept));
    if (kept->len > 0) {
        g_ptr_array_add(kept, NULL);
        g_autofree char *names = g_strjoinv(",", (char **)kept->pdata);
        g_autofree char *text = g_strdup_printf(
            "pve-compat has kept the keys that the request does not name; reset them with "
            "--delete %s",
            names);
        api_caution(call, text);
    }
}

static JsonNode *
set_run(ApiCall *call, const void *data, GError **error)
{
    const OptionArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);

    for (int i = 0; args->delete != NULL && args->delete[i] != NULL; i++) {
        if (option_of(args->delete[i]) == NULL && !datacenter_is_key(args->delete[i])) {
            api_blame(error, "delete", "no such option '%s'", args->delete[i]);
            return NULL;
        }
        if (is_set(args->options, args->delete[i])) {
            api_blame(error, "delete", "cannot set and delete option '%s' at the same time",
                      args->delete[i]);
            return NULL;
        }
    }
    g_autofree char *before = datacenter_text(cfs);
    if (cfs == NULL || !datacenter_update(cfs, args->options, args->delete, error)) {
        return NULL;
    }
    report_no_effect(call, args->options);
    report_kept(call, args, before);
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
