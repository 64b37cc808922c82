#include <arpa/inet.h>
#include <string.h>
#include "api/nodes/methods.h"
#include "sys/file.h"
#include "sys/process.h"

/* Settings of the host itself: names, time zone. */
#define RESOLV_FILE "/etc/resolv.conf"
#define HOSTS_FILE "/etc/hosts"
#define ZONE_DIR "/usr/share/zoneinfo/"

enum { FILE_MAX_BYTES = 1024 * 1024, SERVERS = 3, COMMAND_MS = 20000 };

typedef struct {
    char *node, *search, *dns1, *dns2, *dns3, *data, *digest, *timezone;
} HostArgs;

/* clang-format off */
#define PARAM_NODE API_PARAM(HostArgs, node, API_NODE, .doc = "Name of the node.")
static const ApiParam node_params[] = { PARAM_NODE, { 0 } };
#define READ(VARIABLE, PATH, DOC, RETURNS, COLUMNS, ACCESS, RUN)                                   \
    const ApiMethod VARIABLE = { .verb = API_GET, .path = PATH, .doc = DOC, .params = node_params, \
        .returns = RETURNS, .columns = COLUMNS, .access = ACCESS, .on_node = "node", .as_root = true, .run = RUN }
#define WRITE(VARIABLE, VERB, PATH, DOC, PARAMS, RUN)                                              \
    const ApiMethod VARIABLE = { .verb = VERB, .path = PATH, .doc = DOC, .params = PARAMS,         \
        .access = "perm(/nodes/{node}, Sys.Modify)", .on_node = "node", .as_root = true, .run = RUN }
/* clang-format on */

static bool
write_file(const char *path, const char *text, GError **error)
{
    return q_file_write_atomic(path, text, strlen(text), 0644, error);
}

/* ------------------------------------------------------------------ names */

static JsonNode *
dns_run(ApiCall *call, const void *data, GError **error)
{
    g_autofree char *text = q_file_read(RESOLV_FILE, FILE_MAX_BYTES, NULL, NULL);
    g_auto(GStrv) lines = g_strsplit(text != NULL ? text : "", "\n", -1);
    JsonObject *answer = json_object_new();
    int count = 0;

    for (char **line = lines; *line != NULL; line++) {
        g_auto(GStrv) words = g_strsplit_set(g_strstrip(*line), " \t", 2);
        if (words[0] == NULL || words[1] == NULL) {
            continue;
        }
        if (strcmp(words[0], "nameserver") == 0 && count < SERVERS) {
            g_autofree char *name = g_strdup_printf("dns%d", ++count);
            json_object_set_string_member(answer, name, g_strstrip(words[1]));
        } else if (strcmp(words[0], "search") == 0 || strcmp(words[0], "domain") == 0) {
            json_object_set_string_member(answer, "search", g_strstrip(words[1]));
        }
    }
    return q_json_node_object(answer);
}

static const ApiColumn dns_columns[] = {
    { "search", API_STRING, .optional = true, .doc = "Search domain." },
    { "dns1", API_STRING, .optional = true, .doc = "First name server." },
    { "dns2", API_STRING, .optional = true, .doc = "Second name server." },
    { "dns3", API_STRING, .optional = true, .doc = "Third name server." },
    { 0 },
};
READ(api_nodes_dns, "/nodes/{node}/dns", "DNS settings of a node.", API_OBJECT, dns_columns,
     "perm(/nodes/{node}, Sys.Audit)", dns_run);

/* Options and comments stay; servers and domain are those that were given. */
static JsonNode *
set_dns_run(ApiCall *call, const void *data, GError **error)
{
    const HostArgs *args = data;
    const char *const servers[] = { args->dns1, args->dns2, args->dns3 };
    g_autofree char *text = q_file_read(RESOLV_FILE, FILE_MAX_BYTES, NULL, NULL);
    g_auto(GStrv) lines = g_strsplit(text != NULL ? text : "", "\n", -1);
    g_autoptr(GString) fresh = g_string_new(NULL);

    g_string_append_printf(fresh, "search %s\n", args->search);
    for (int i = 0; i < SERVERS; i++) {
        if (servers[i] != NULL) {
            g_string_append_printf(fresh, "nameserver %s\n", servers[i]);
        }
    }
    for (char **line = lines; *line != NULL; line++) {
        if (**line != '\0' && !g_str_has_prefix(*line, "search")
            && !g_str_has_prefix(*line, "domain") && !g_str_has_prefix(*line, "nameserver")) {
            g_string_append_printf(fresh, "%s\n", *line);
        }
    }
    return write_file(RESOLV_FILE, fresh->str, error) ? q_json_node_null() : NULL;
}

static const ApiParam dns_params[] = {
    PARAM_NODE,
    API_PARAM(HostArgs, search, API_STRING, .pattern = "[A-Za-z0-9. _-]+", .doc = "Search domain."),
    API_PARAM(HostArgs, dns1, API_STRING, .optional = true, .format = "ip",
              .doc = "First name server."),
    API_PARAM(HostArgs, dns2, API_STRING, .optional = true, .format = "ip",
              .doc = "Second name server."),
    API_PARAM(HostArgs, dns3, API_STRING, .optional = true, .format = "ip",
              .doc = "Third name server."),
    { 0 },
};
WRITE(api_nodes_set_dns, API_PUT, "/nodes/{node}/dns", "Change the DNS settings of a node.",
      dns_params, set_dns_run);

static JsonNode *
hosts_run(ApiCall *call, const void *data, GError **error)
{
    g_autofree char *text = q_file_read(HOSTS_FILE, FILE_MAX_BYTES, NULL, error);
    g_autofree char *digest =
        text != NULL ? g_compute_checksum_for_string(G_CHECKSUM_SHA1, text, -1) : NULL;

    if (text == NULL) {
        return NULL;
    }
    JsonObject *answer = json_object_new();
    json_object_set_string_member(answer, "data", text);
    json_object_set_string_member(answer, "digest", digest);
    return q_json_node_object(answer);
}

static const ApiColumn hosts_columns[] = {
    { "data", API_STRING, .doc = "The file." },
    { "digest", API_STRING, .optional = true, .doc = "Digest of the file." },
    { 0 },
};
READ(api_nodes_hosts, "/nodes/{node}/hosts", "The file /etc/hosts of a node.", API_OBJECT,
     hosts_columns, "perm(/, Sys.Audit)", hosts_run);

static JsonNode *
set_hosts_run(ApiCall *call, const void *data, GError **error)
{
    const HostArgs *args = data;
    g_autofree char *text = q_file_read(HOSTS_FILE, FILE_MAX_BYTES, NULL, NULL);
    g_autofree char *digest =
        g_compute_checksum_for_string(G_CHECKSUM_SHA1, text != NULL ? text : "", -1);

    if (!api_check_digest(args->digest, digest, error)) {
        return NULL;
    }
    return write_file(HOSTS_FILE, args->data, error) ? q_json_node_null() : NULL;
}

static const ApiParam hosts_params[] = {
    PARAM_NODE,
    API_PARAM(HostArgs, data, API_STRING, .max_length = FILE_MAX_BYTES,
              .doc = "The whole new file."),
    API_PARAM(HostArgs, digest, API_STRING, .optional = true, .max_length = 64,
              .doc = "Refuse the change if the file has a different digest."),
    { 0 },
};
WRITE(api_nodes_set_hosts, API_POST, "/nodes/{node}/hosts", "Replace /etc/hosts of a node.",
      hosts_params, set_hosts_run);

/* ------------------------------------------------------------------ time zone */

static JsonNode *
set_time_run(ApiCall *call, const void *data, GError **error)
{
    const HostArgs *args = data;
    g_autofree char *target = g_strconcat(ZONE_DIR, args->timezone, NULL);
    g_autofree char *line = g_strconcat(args->timezone, "\n", NULL);
    const char *argv[] = { "ln", "-sfn", target, "/etc/localtime", NULL };

    if (strstr(args->timezone, "..") != NULL || !g_file_test(target, G_FILE_TEST_IS_REGULAR)) {
        api_blame(error, "timezone",
                  "unknown time zone '%s'; expected a name such as Europe/Berlin", args->timezone);
        return NULL;
    }
    return q_run_ok(argv, &(QRunOptions){ .timeout_ms = COMMAND_MS }, NULL, error)
                   && write_file("/etc/timezone", line, error)
               ? q_json_node_null()
               : NULL;
}

static const ApiParam time_params[] = {
    PARAM_NODE,
    API_PARAM(HostArgs, timezone, API_STRING, .pattern = "[A-Za-z0-9/_+-]+",
              .doc = "Time zone: Europe/Berlin."),
    { 0 },
};
WRITE(api_nodes_set_time, API_PUT, "/nodes/{node}/time", "Set the time zone of a node.",
      time_params, set_time_run);

/* ------------------------------------------------------------------ what exporters ask */

static const ApiColumn subscription_columns[] = {
    { "status", API_STRING, .doc = "Always notfound." },
    { "message", API_STRING, .optional = true, .doc = "Explanation of the status." },
    { 0 },
};

static JsonNode *
subscription_run(ApiCall *call, const void *data, GError **error)
{
    JsonObject *answer = json_object_new();

    json_object_set_string_member(answer, "status", "notfound");
    json_object_set_string_member(answer, "message", "Quorate needs no subscription");
    return q_json_node_object(answer);
}

const ApiMethod api_nodes_subscription = {
    .verb = API_GET,
    .path = "/nodes/{node}/subscription",
    .doc = "Subscription status, for clients that request it. Quorate has no subscriptions.",
    .params = node_params,
    .returns = API_OBJECT,
    .columns = subscription_columns,
    .access = "all",
    .on_node = "node",
    .run = subscription_run,
};
