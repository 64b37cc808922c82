#include <string.h>
#include "api/index.h"
#include "api/nodes/methods.h"
#include "sys/process.h"
#include "sys/service.h"

/* Services under the names that clients know; each is a unit of ours or of Debian. */
/* clang-format off */
static const struct {
    const char *name, *unit, *doc;
    bool needed; /* without it nobody could start it again from here */
} services[] = {
    { "chrony",             "chrony",            "Network time synchronization" },
    { "corosync",           "corosync",          "Cluster membership and messages" },
    { "cron",               "cron",              "Scheduled commands" },
    { "postfix",            "postfix",           "Mail" },
    { "pve-cluster",        "quorate-cfsd",      "Cluster filesystem at /etc/pve", .needed = true },
    { "pve-firewall",       "quorate-netd",      "Firewall and software-defined networks" },
    { "pve-ha-crm",         "quorate-crmd",      "HA cluster resource manager (CRM)" },
    { "pve-ha-lrm",         "quorate-lrmd",      "HA local resource manager (LRM)" },
    { "pvedaemon",          "quorate-apid",      "API, privileged part", .needed = true },
    { "pveproxy",           "quorate-proxyd",    "API and console at port 8006", .needed = true },
    { "pvescheduler",       "quorate-schedd",    "Schedules and statistics" },
    { "quorate-watchdogd",  "quorate-watchdogd", "Watchdog", .needed = true },
    { "sshd",               "ssh",               "Remote login" },
    { "syslog",             "rsyslog",           "Log files" },
    { "systemd-journald",   "systemd-journald",  "Journal", .needed = true },
    { "systemd-timesyncd",  "systemd-timesyncd", "Network time synchronization" },
};
/* clang-format on */
#define NAMES                                                                                      \
    API_VALUES("chrony", "corosync", "cron", "postfix", "pve-cluster", "pve-firewall",             \
               "pve-ha-crm", "pve-ha-lrm", "pvedaemon", "pveproxy", "pvescheduler", "pvestatd",    \
               "quorate-watchdogd", "sshd", "syslog", "systemd-journald", "systemd-timesyncd")

typedef struct {
    char *node, *service;
} ServiceArgs;

#define PARAM_NODE API_PARAM(ServiceArgs, node, API_NODE, .doc = "Name of the node.")
#define PARAM_SERVICE API_PARAM(ServiceArgs, service, API_ENUM, NAMES, .doc = "Name of a service.")

static const ApiParam list_params[] = { PARAM_NODE, { 0 } };
static const ApiParam service_params[] = { PARAM_NODE, PARAM_SERVICE, { 0 } };

static int
find_service(const char *name)
{
    for (int i = 0; i < (int)G_N_ELEMENTS(services); i++) {
        if (strcmp(services[i].name, name) == 0) {
            return i;
        }
    }
    return find_service("pvescheduler"); /* "pvestatd": one daemon does both */
}

/* ------------------------------------------------------------------ looking */

/* What systemd says of a unit: "KEY=VALUE" lines. NULL: there is no systemd. */
static char *
show_unit(const char *unit)
{
    const char *argv[] = { "systemctl", "show", "-p", "ActiveState,SubState,UnitFileState",
                           unit,        NULL };
    char *text = NULL;

    if (!g_file_test("/run/systemd/system", G_FILE_TEST_IS_DIR)
        || !q_run_ok(argv, &(QRunOptions){ .timeout_ms = 5000 }, &text, NULL)) {
        g_clear_pointer(&text, g_free);
    }
    return text;
}

static void
put_line(JsonObject *row, const char *name, char **lines, const char *key, const char *fallback)
{
    const char *value = fallback;

    for (char **line = lines; *line != NULL; line++) {
        if (g_str_has_prefix(*line, key) && (*line)[strlen(key)] != '\0') {
            value = *line + strlen(key);
        }
    }
    json_object_set_string_member(row, name, value);
}

static JsonObject *
describe(int index)
{
    JsonObject *row = json_object_new();
    const char *unit = services[index].unit;
    g_autofree char *text = show_unit(unit);
    bool running = text == NULL && q_service_running(unit);
    g_auto(GStrv) lines = g_strsplit(text != NULL ? text : "", "\n", -1);

    json_object_set_string_member(row, "service", services[index].name);
    json_object_set_string_member(row, "name", unit);
    json_object_set_string_member(row, "desc", services[index].doc);
    put_line(row, "state", lines, "SubState=", running ? "running" : "dead");
    put_line(row, "active-state", lines, "ActiveState=", running ? "active" : "inactive");
    put_line(row, "unit-state", lines, "UnitFileState=",
             text != NULL ? "not-found"
             : running    ? "enabled"
                          : "unknown");
    return row;
}

static const ApiColumn columns[] = {
    { "service", API_STRING, .doc = "Name of the service." },
    { "name", API_STRING, .doc = "Its systemd unit." },
    { "desc", API_STRING, .doc = "Description." },
    { "state", API_STRING, .doc = "running, dead, failed, …" },
    { "active-state", API_STRING, .doc = "active, inactive, failed, …" },
    { "unit-state", API_STRING, .doc = "Whether it starts at boot." },
    { 0 },
};

static JsonNode *
list_run(ApiCall *call, const void *data, GError **error)
{
    JsonArray *rows = json_array_new();

    for (int i = 0; i < (int)G_N_ELEMENTS(services); i++) {
        json_array_add_object_element(rows, describe(i));
    }
    return q_json_node_array(rows);
}

const ApiMethod api_nodes_services = {
    .verb = API_GET,
    .path = "/nodes/{node}/services",
    .doc = "Services of a node.",
    .params = list_params,
    .returns = API_ROWS,
    .columns = columns,
    .access = "perm(/nodes/{node}, Sys.Audit)",
    .on_node = "node",
    .as_root = true,
    .run = list_run,
};

const ApiMethod api_nodes_service_index = {
    API_INDEX("/nodes/{node}/services/{service}", api_index_subdirs),
    .doc = "Directory index of a service.",
    .params = service_params,
    .access = "perm(/nodes/{node}, Sys.Audit)",
};

static JsonNode *
state_run(ApiCall *call, const void *data, GError **error)
{
    return q_json_node_object(describe(find_service(((const ServiceArgs *)data)->service)));
}

const ApiMethod api_nodes_service_state = {
    .verb = API_GET,
    .path = "/nodes/{node}/services/{service}/state",
    .doc = "State of a service.",
    .params = service_params,
    .returns = API_OBJECT,
    .columns = columns,
    .access = "perm(/nodes/{node}, Sys.Audit)",
    .on_node = "node",
    .as_root = true,
    .run = state_run,
};

/* ------------------------------------------------------------------ acting */

static bool
prepare_stop(ApiCall *call, const void *data, GError **error)
{
    int index = find_service(((const ServiceArgs *)data)->service);

    return !services[index].needed
           || api_blame(error, "service",
                        "'%s' cannot be stopped through the API, which needs it: restart it "
                        "instead, or run 'systemctl stop %s' on the node",
                        services[index].name, services[index].unit);
}

static JsonNode *
act(ApiCall *call, const void *data, const char *word, bool (*action)(const char *, GError **),
    GError **error)
{
    const char *unit = services[find_service(((const ServiceArgs *)data)->service)].unit;

    api_log(call, "%s service %s", word, unit);
    return action(unit, error) ? q_json_node_null() : NULL;
}

#define ACTION(WORD, SAY, FUNC, DOC, PREPARE)                                                      \
    static JsonNode *WORD##_run(ApiCall *call, const void *data, GError **error)                   \
    {                                                                                              \
        return act(call, data, SAY, FUNC, error);                                                  \
    }                                                                                              \
    const ApiMethod api_nodes_service_##WORD = {                                                   \
        .verb = API_POST,                                                                          \
        .path = "/nodes/{node}/services/{service}/" #WORD,                                         \
        .doc = DOC,                                                                                \
        .params = service_params,                                                                  \
        .returns = API_UPID,                                                                       \
        .access = "perm(/nodes/{node}, Sys.Modify)",                                               \
        .on_node = "node",                                                                         \
        .as_root = true,                                                                           \
        .task = "srv" #WORD,                                                                       \
        .task_id = "service",                                                                      \
        .prepare = PREPARE,                                                                        \
        .run = WORD##_run,                                                                         \
    }

ACTION(start, "starting", q_service_start, "Start a service.", NULL);
ACTION(stop, "stopping", q_service_stop, "Stop a service.", prepare_stop);
ACTION(restart, "restarting", q_service_restart, "Restart a service.", NULL);
ACTION(reload, "reloading", q_service_reload, "Reload the configuration of a service.", NULL);
