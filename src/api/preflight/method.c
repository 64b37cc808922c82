/* GET /cluster/preflight: the preflight without its action. */
#include <string.h>
#include "api/ha/insight.h"
#include "api/preflight/preflight.h"
#include "backup/jobs.h"
#include "base/json_write.h"
#include "ops/ha/files.h"
#include "replication/core/job.h"
#include "storage/storage.h"

enum { LIMIT_MS = 20000, ID_MAX_LENGTH = 16384 };

typedef struct {
    char *action, *id;
    bool all_vms, allow_shutdown, reboot;
} PreflightArgs;

/* ------------------------------------------------------------------ the object of each action */

static bool
check_node(ApiCall *call, const char *node, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);

    return cfs != NULL && ha_check_node(cfs, "id", node, false, error);
}

static bool
check_nodes(ApiCall *call, const char *list, GError **error)
{
    g_auto(GStrv) nodes = q_split_list(list);

    for (char **node = nodes; *node != NULL; node++) {
        if (!check_node(call, *node, error)) {
            return false;
        }
    }
    return true;
}

static bool
check_storage(ApiCall *call, const char *id, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(StorageSet) set = cfs != NULL ? storage_set_read(cfs, error) : NULL;

    return set != NULL && storage_set_section(set, id, error) != NULL;
}

static bool
check_replication(ApiCall *call, const char *given, GError **error)
{
    uint32_t vmid = 0;
    g_autofree char *id = replication_id_parse(given, &vmid, NULL);

    if (id == NULL) {
        return api_blame(error, "id", "expected a job ID such as 100-0");
    }
    CfsClient *cfs =
        api_require(call, "VM.Replicate", error, "/vms/%u", vmid) ? api_cfs(call, error) : NULL;
    g_autoptr(HaSections) jobs = cfs != NULL ? ha_sections_read(cfs, REPLICATION_CFG, error) : NULL;
    return jobs != NULL
           && (q_section_config_find(jobs->config, id) != NULL
               || q_set_error(error, Q_ERROR_NOT_FOUND, "replication job '%s' does not exist", id));
}

static bool
check_backup(ApiCall *call, const char *id, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(QSectionConfig) jobs = cfs != NULL ? backup_jobs_read(cfs, error) : NULL;

    return jobs != NULL && backup_jobs_find(jobs, id, error) != NULL;
}

typedef enum {
    ID_NONE,
    ID_OPTIONAL,
    ID_NODE,
    ID_REQUIRED
} IdUse; /* ID_NODE: this one by default */

/* The privileges are those of the action itself. */
typedef struct {
    const char *name;
    PreflightAction action;
    const char *path;       /* "/nodes/" is completed with the node; NULL: root@pam only */
    const char *privileges; /* NULL: .check knows them */
    IdUse id;
    bool (*check)(ApiCall *call, const char *id, GError **error);
    const char *options;
} Action;

/* clang-format off */
static const Action actions[] = {
    { "reboot",             PREFLIGHT_REBOOT,             "/nodes/",  "Sys.PowerMgmt",      ID_NODE,     check_node,        "" },
    { "shutdown",           PREFLIGHT_SHUTDOWN,           "/nodes/",  "Sys.PowerMgmt",      ID_NODE,     check_node,        "" },
    { "maintenance",        PREFLIGHT_MAINTENANCE,        "/",        "Sys.Console",        ID_NODE,     check_node,        "all-vms allow-shutdown" },
    { "end-maintenance",    PREFLIGHT_END_MAINTENANCE,    "/",        "Sys.Console",        ID_NODE,     check_node,        "" },
    { "update",             PREFLIGHT_UPDATE,             "/",        "Sys.Modify,Sys.PowerMgmt,Sys.Console",
                                                                                            ID_OPTIONAL, check_nodes,       "allow-shutdown reboot" },
    { "join",               PREFLIGHT_JOIN,               NULL,       NULL,                 ID_NONE,     NULL,              "" },
    { "leave",              PREFLIGHT_LEAVE,              NULL,       NULL,                 ID_NODE,     check_node,        "" },
    { "remove-storage",     PREFLIGHT_REMOVE_STORAGE,     "/storage", "Datastore.Allocate", ID_REQUIRED, check_storage,     "" },
    { "remove-replication", PREFLIGHT_REMOVE_REPLICATION, "/vms",     NULL,                 ID_REQUIRED, check_replication, "" },
    { "remove-backup",      PREFLIGHT_REMOVE_BACKUP,      "/",        "Sys.Modify",         ID_REQUIRED, check_backup,      "" },
    { "rule",               PREFLIGHT_CHANGE,             "/",        "Sys.Console",        ID_REQUIRED, NULL,              "" },
};
/* clang-format on */

static const Action *
find_action(const char *name)
{
    for (size_t i = 0; i < G_N_ELEMENTS(actions); i++) {
        if (strcmp(actions[i].name, name) == 0) {
            return &actions[i];
        }
    }
    g_assert_not_reached();
}

static bool
check_rights(ApiCall *call, const Action *action, const char *node, GError **error)
{
    if (action->path == NULL) {
        return api_has_root_rights(call)
               || q_set_error(error, Q_ERROR_DENIED, "Permission check failed (user != root@pam)");
    }
    return action->privileges == NULL
           || api_require(call, action->privileges, error, "%s%s", action->path,
                          strcmp(action->path, "/nodes/") == 0 ? node : "");
}

static bool
check_arguments(ApiCall *call, const Action *action, const PreflightArgs *args, GError **error)
{
    static const char *const options[] = { "all-vms", "allow-shutdown", "reboot" };

    for (size_t i = 0; i < G_N_ELEMENTS(options); i++) {
        if (api_given(call, options[i]) && !q_is_word_of(action->options, options[i])) {
            return api_blame(error, options[i], "does not apply to '%s'", action->name);
        }
    }
    if (action->action == PREFLIGHT_MAINTENANCE && args->allow_shutdown && !args->all_vms) {
        return api_blame(error, "allow-shutdown", "requires 'all-vms'");
    }
    if (action->id == ID_NONE && args->id != NULL) {
        return api_blame(error, "id", "does not apply to '%s'", action->name);
    }
    return action->id != ID_REQUIRED || args->id != NULL
           || api_blame(error, "id", "is required for '%s'", action->name);
}

/* ------------------------------------------------------------------ the method */

static const ApiParam preflight_params[] = {
    API_PARAM(PreflightArgs, action, API_ENUM,
              API_VALUES("reboot", "shutdown", "maintenance", "end-maintenance", "update", "join",
                         "leave", "remove-storage", "remove-replication", "remove-backup", "rule"),
              .doc = "The action. It needs the privileges of that action."),
    API_PARAM(PreflightArgs, id, API_STRING, .optional = true, .min_length = 1,
              .max_length = ID_MAX_LENGTH,
              .doc = "Its object: a node (by default this one), the nodes of an update (by default "
                     "all), a storage, a job, or a rule as 'TYPE NAME KEY=VALUE …'."),
    API_PARAM(PreflightArgs, all_vms, API_BOOLEAN, API_NAME("all-vms"), .optional = true,
              .def = "0", .doc = "For maintenance: also migrate the running VMs outside HA."),
    API_PARAM(PreflightArgs, allow_shutdown, API_BOOLEAN, API_NAME("allow-shutdown"),
              .optional = true, .def = "0",
              .doc = "For maintenance and update: shut down VMs that cannot migrate."),
    API_PARAM(PreflightArgs, reboot, API_BOOLEAN, .optional = true, .def = "1",
              .doc = "For update: assume that each node reboots."),
    { 0 },
};

static const ApiColumn preflight_columns[] = {
    { "severity", API_STRING, .doc = "The highest severity: fault, warning or info." },
    { "consequences", API_ROWS,
      .doc = "The most severe first: kind, severity, text, and facts such as vmid, node, target, "
             "cause and reason." },
    { "warnings", API_STRINGS, .doc = "The warnings that the action itself would return." },
    { "partial", API_BOOLEAN, .doc = "The caller lacks the privileges to see all consequences." },
    { 0 },
};

/* Only the node itself sees whether its running VMs still have their disks.
 * Returns: (transfer full) (nullable): NULL if this node has to predict it */
static JsonNode *
ask_node(ApiCall *call, const Action *action, const PreflightArgs *args, const char *node)
{
    CfsClient *cfs = api_cfs(call, NULL);
    g_autoptr(GHashTable) online = NULL;

    if (!q_is_word_of("reboot shutdown maintenance", action->name) || cfs == NULL
        || strcmp(node, call->node) == 0) {
        return NULL;
    }
    g_autoptr(GPtrArray) nodes = ha_cluster_nodes(cfs, &online, NULL);
    g_autoptr(JsonObject) parameters = q_json_with_string("action", action->name);
    json_object_set_string_member(parameters, "id", node);
    q_json_set_flag(parameters, "all-vms", args->all_vms);
    q_json_set_flag(parameters, "allow-shutdown", args->allow_shutdown);
    return nodes != NULL && g_hash_table_contains(online, node)
               ? api_on_node(call, node, API_GET, "/cluster/preflight", parameters, NULL)
               : NULL;
}

static JsonNode *
preflight_method_run(ApiCall *call, const void *data, GError **error)
{
    const PreflightArgs *args = data;
    const Action *action = find_action(args->action);
    const char *id = args->id == NULL && action->id == ID_NODE ? call->node : args->id;

    if (!check_rights(call, action, id, error) || !check_arguments(call, action, args, error)
        || (id != NULL && action->check != NULL && !action->check(call, id, error))) {
        return NULL;
    }
    JsonNode *remote = ask_node(call, action, args, id);
    if (remote != NULL) {
        return remote;
    }
    g_autofree char *rules = action->action == PREFLIGHT_CHANGE ? ha_rules_with(id, error) : NULL;
    if (action->action == PREFLIGHT_CHANGE && rules == NULL) {
        return NULL;
    }
    g_autoptr(JsonObject) files = rules != NULL ? q_json_with_string(HA_RULES_FILE, rules) : NULL;
    g_auto(GStrv) nodes =
        action->action == PREFLIGHT_UPDATE && id != NULL ? q_split_list(id) : NULL;
    PreflightRequest request = { .action = action->action,
                                 .node = id,
                                 .id = id,
                                 .nodes = nodes,
                                 .files = files,
                                 .all_vms = args->all_vms,
                                 .allow_shutdown = args->allow_shutdown,
                                 .stays_up = !args->reboot };
    return q_json_node_object(api_preflight_report(call, &request, LIMIT_MS));
}

const ApiMethod api_cluster_preflight = {
    .verb = API_GET,
    .path = "/cluster/preflight",
    .doc = "Report what an action would stop, remove or leave unprotected. Changes nothing.",
    .params = preflight_params,
    .returns = API_OBJECT,
    .columns = preflight_columns,
    .access = "all+",
    .as_root = true,
    .run = preflight_method_run,
};

const ApiMethod *const api_preflight_methods[] = { &api_cluster_preflight, NULL };
