#include "api/cluster/options.h"
#include <string.h>
#include "base/property_string.h"
#include "cfs/client/datacenter.h"
#include "cfs/client/datacenter_merge.h"
#include "replication/core/calendar.h"

static bool
check_option(const char *name, const char *value, GError **error)
{
    return datacenter_check(name, value, error)
           && (!g_str_equal(name, "summary-schedule") || calendar_check(value, error));
}

static const ApiSplice option_splice = { .keys = datacenter_options, .check = check_option };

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

static void
warn_about_lines(ApiCall *call, CfsClient *cfs)
{
    g_autofree char *text = datacenter_text(cfs);
    g_autoptr(GPtrArray) problems = datacenter_problems(text);

    for (guint i = 0; i < problems->len; i++) {
        api_warn(call, DATACENTER_FILE ": %s", (char *)problems->pdata[i]);
    }
}

static void
mask_proxy(JsonObject *options)
{
    const char *host = strrchr(q_json_string(options, "http_proxy", ""), '@');
    g_autofree char *masked = host != NULL ? g_strconcat("http://***", host, NULL) : NULL;

    if (masked != NULL) {
        json_object_set_string_member(options, "http_proxy", masked);
    }
}

static JsonNode *
get_run(ApiCall *call, const void *data, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    JsonObject *answer = cfs != NULL ? datacenter_read(cfs, error) : NULL;

    if (answer != NULL && !api_may(call, "/", "Sys.Audit")) {
        api_cluster_options_hide(answer);
    } else if (answer != NULL && !api_may(call, "/", "Sys.Modify")) {
        mask_proxy(answer);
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

/* Terraform deletes an option when it has no value for the keys that it knows. */
static bool
is_client(const ApiCall *call)
{
    return call->caller == API_CALLER_CLIENT;
}

/* @before: (nullable): the file before the change */
static void
report_kept(ApiCall *call, const OptionArgs *args, const char *before)
{
    g_autoptr(GPtrArray) kept = g_ptr_array_new_with_free_func(g_free);

    g_hash_table_unref(
        datacenter_merge(before, args->options, args->delete, is_client(call), kept));
    if (kept->len > 0) {
        g_ptr_array_add(kept, NULL);
        g_autofree char *names = g_strjoinv(",", (char **)kept->pdata);
        g_autofree char *text = g_strdup_printf(
            "the keys that the request does not name are kept; reset them with --delete %s", names);
        api_caution(call, text);
    }
}

static JsonNode *
set_run(ApiCall *call, const void *data, GError **error)
{
    const OptionArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);

    for (int i = 0; args->delete != NULL && args->delete[i] != NULL; i++) {
        if (datacenter_option(args->delete[i]) == NULL && !datacenter_is_key(args->delete[i])) {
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
    if (cfs == NULL
        || !datacenter_update(cfs, args->options, args->delete, is_client(call), error)) {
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
