#include <string.h>
#include "api/ha/methods.h"
#include "api/ha/ha_priv.h"
#include "ha/core/motion.h"

#define MAY_ACT "perm(/, Sys.Console)"

/* Requests to the master: a line each in its queue; the answer says only that it was queued. */

typedef struct {
    char *sid;
    char *node;
    int64_t timeout;
    char *resource_mode;
    char *action;
} CommandArgs;

static bool
is_managed(CfsClient *cfs, const char *sid, GError **error)
{
    g_autoptr(HaSections) resources = ha_sections_read(cfs, HA_RESOURCES_FILE, error);

    return resources != NULL && ha_find_resource(resources, sid, error) != NULL;
}

/* Of one whose configuration somebody removed the master would only learn that it is in error. */
static bool
has_guest(CfsClient *cfs, const char *sid, GError **error)
{
    g_autoptr(GError) cause = NULL;
    g_autofree char *node = ha_guest_node(cfs, sid, &cause);

    return node != NULL
           || q_set_error(error, Q_ERROR_NOT_FOUND,
                          "%s: put its configuration back, or end this: ha-manager remove %s",
                          cause->message, sid);
}

static bool
node_is_there(ApiCall *call, CfsClient *cfs, const char *node, bool online, GError **error)
{
    g_autoptr(GHashTable) alive = NULL;
    g_autoptr(GPtrArray) known = ha_cluster_nodes(call, cfs, &alive, error);

    if (known == NULL) {
        return false;
    }
    if (!g_ptr_array_find_with_equal_func(known, node, g_str_equal, NULL)) {
        return api_blame(error, "node", "no such cluster node '%s'", node);
    }
    return !online || g_hash_table_contains(alive, node)
           || api_blame(error, "node", "node '%s' is offline", node);
}

static HaStatus *
read_status(CfsClient *cfs)
{
    g_autofree char *text = cfs_read(cfs, "ha/manager_status", NULL, NULL, NULL);
    HaStatus *status = ha_status_parse(text, NULL);

    return status != NULL ? status : ha_status_new(); /* without a master nobody is anywhere yet */
}

/* What the master would only drop is refused at once, with the way out. */
static bool
is_armed(const HaStatus *status, GError **error)
{
    return status->disarm_mode == NULL
           || q_set_error(
               error, Q_ERROR_CONFLICT,
               "HA is disarmed (%s), the master takes no such request; first: ha-manager "
               "crm-command arm-ha",
               status->disarm_mode);
}

static bool
is_looked_after(CfsClient *cfs, const HaStatus *status, const char *sid, GError **error)
{
    const HaService *service = ha_status_service(status, sid);
    g_autoptr(HaSections) resources = ha_sections_read(cfs, HA_RESOURCES_FILE, error);
    const QSection *section = resources != NULL ? ha_find_resource(resources, sid, NULL) : NULL;

    if (resources == NULL || !is_armed(status, error)) {
        return false;
    }
    if (section != NULL && strcmp(q_section_get(section, "state", ""), "ignored") == 0) {
        return q_set_error(error, Q_ERROR_CONFLICT,
                           "'%s' is ignored by HA: use qm, or first: ha-manager set %s --state "
                           "started",
                           sid, sid);
    }
    return service == NULL || service->state != HA_STATE_ERROR
           || q_set_error(error, Q_ERROR_CONFLICT,
                          "service '%s' in error state, must be disabled and fixed first: "
                          "ha-manager set %s --state disabled",
                          sid, sid);
}

bool
ha_takes_requests(CfsClient *cfs, const char *sid, GError **error)
{
    g_autoptr(HaStatus) status = read_status(cfs);

    return is_looked_after(cfs, status, sid, error);
}

/* ------------------------------------------------------------------ moving */

static const ApiParam move_params[] = {
    API_PARAM(CommandArgs, sid, API_STRING, .doc = "Service id: vm:NUMBER, or the number alone.",
              .format = "pve-ha-resource-or-vm-id"),
    API_PARAM(CommandArgs, node, API_NODE, .doc = "Node to move it to."),
    { 0 },
};

/* The rules in force, as the master has them. */
static HaAffinity *
read_affinity(ApiCall *call, CfsClient *cfs, GError **error)
{
    g_autoptr(HaSections) sections = ha_sections_read(cfs, HA_RULES_FILE, error);
    g_autoptr(GPtrArray) nodes = sections != NULL ? ha_cluster_nodes(call, cfs, NULL, error) : NULL;

    if (nodes == NULL) {
        return NULL;
    }
    g_autofree char *text = q_section_config_text(sections->config);
    g_autoptr(GPtrArray) rules = ha_rules_parse(text, NULL);
    g_autoptr(GPtrArray) problems = ha_rules_transform(rules, nodes->len);

    return ha_affinity_new(rules, nodes);
}

static JsonArray *
blocking_rows(const GPtrArray *sids)
{
    JsonArray *rows = json_array_new();

    for (guint i = 0; i < sids->len; i++) {
        JsonObject *row = json_object_new();
        json_object_set_string_member(row, "sid", sids->pdata[i]);
        json_object_set_string_member(row, "cause", "resource-affinity");
        json_array_add_object_element(rows, row);
    }
    return rows;
}

static JsonArray *
strings(const GPtrArray *sids)
{
    JsonArray *rows = json_array_new();

    for (guint i = 0; i < sids->len; i++) {
        json_array_add_string_element(rows, sids->pdata[i]);
    }
    return rows;
}

JsonArray *
ha_kept_with(ApiCall *call, CfsClient *cfs, const char *sid)
{
    g_autoptr(HaAffinity) affinity = read_affinity(call, cfs, NULL);
    const GPtrArray *together = affinity != NULL ? ha_affinity_together(affinity, sid) : NULL;

    return together != NULL ? strings(together) : json_array_new();
}

void
ha_put_companions(ApiCall *call, CfsClient *cfs, const char *sid, JsonArray *places)
{
    g_autoptr(HaStatus) status = read_status(cfs);
    g_autoptr(HaAffinity) affinity =
        is_looked_after(cfs, status, sid, NULL) ? read_affinity(call, cfs, NULL) : NULL;

    for (guint i = 0; i < json_array_get_length(places); i++) {
        JsonObject *place = json_array_get_object_element(places, i);
        g_autoptr(GPtrArray) companions =
            ha_motion_companions(affinity, status, sid, q_json_string(place, "node", ""));

        if (companions->len > 0) {
            json_object_set_array_member(place, "comigrated-resources", strings(companions));
        }
    }
}

/* Adds to @reasons what keeps @sid from @node, wherever other services are. */
static void
check_node(CfsClient *cfs, const HaStatus *status, const HaAffinity *affinity, const char *sid,
           const char *node, GPtrArray *reasons)
{
    g_autofree char *refusal = cfs_status_get(cfs, node, "ha-refusal", NULL);

    if (ha_status_node(status, node) == HA_NODE_MAINTENANCE) {
        g_ptr_array_add(reasons, g_strdup_printf("node '%s' is in maintenance; first: ha-manager "
                                                 "crm-command node-maintenance disable %s",
                                                 node, node));
    }
    if (refusal != NULL && refusal[0] != '\0') {
        g_ptr_array_add(reasons,
                        g_strdup_printf("node '%s' takes no part in HA: %s", node, refusal));
    }
    if (!ha_motion_allowed(affinity, sid, node)) {
        g_ptr_array_add(
            reasons,
            g_strdup_printf("a rule keeps '%s' from node '%s': ha-manager rules list", sid, node));
    }
}

char *
ha_apart_text(const char *sid, const char *other, const char *node)
{
    return g_strdup_printf("%s has to be apart from %s, which is on node '%s' or on its way there",
                           sid, other, node);
}

void
ha_move_obstacles(ApiCall *call, CfsClient *cfs, const char *sid, const char *node,
                  GPtrArray *reasons)
{
    g_autoptr(GError) refused = NULL, unread = NULL;
    g_autoptr(HaStatus) status = read_status(cfs);
    g_autoptr(HaAffinity) affinity = read_affinity(call, cfs, &unread);

    if (!is_looked_after(cfs, status, sid, &refused)) {
        g_ptr_array_add(reasons, g_strdup(refused->message));
    }
    if (affinity == NULL) {
        g_ptr_array_add(reasons, g_strdup(unread->message));
        return;
    }
    check_node(cfs, status, affinity, sid, node, reasons);
    g_autoptr(GPtrArray) blockers = ha_motion_blockers(affinity, status, sid, node);
    for (guint i = 0; i < blockers->len; i++) {
        g_ptr_array_add(reasons, ha_apart_text(sid, blockers->pdata[i], node));
    }
}

JsonArray *
ha_move_blockers(ApiCall *call, CfsClient *cfs, const char *sid, const char *node)
{
    g_autoptr(HaStatus) status = read_status(cfs);
    g_autoptr(HaAffinity) affinity =
        is_looked_after(cfs, status, sid, NULL) ? read_affinity(call, cfs, NULL) : NULL;

    if (affinity == NULL) {
        return json_array_new();
    }
    g_autoptr(GPtrArray) blockers = ha_motion_blockers(affinity, status, sid, node);
    JsonArray *rows = blocking_rows(blockers);
    if (!ha_motion_allowed(affinity, sid, node)) {
        JsonObject *row = json_object_new();
        json_object_set_string_member(row, "sid", sid);
        json_object_set_string_member(row, "cause", "node-affinity");
        json_array_add_object_element(rows, row);
    }
    return rows;
}

JsonObject *
ha_request_move(ApiCall *call, CfsClient *cfs, const char *action, const char *sid,
                const char *node, GError **error)
{
    g_autofree char *line = g_strdup_printf("%s %s %s", action, sid, node);
    g_autoptr(HaStatus) status = read_status(cfs);
    g_autoptr(HaAffinity) affinity =
        is_looked_after(cfs, status, sid, error) ? read_affinity(call, cfs, error) : NULL;

    if (affinity == NULL) {
        return NULL;
    }
    g_autoptr(GPtrArray) reasons = g_ptr_array_new_with_free_func(g_free);
    check_node(cfs, status, affinity, sid, node, reasons);
    if (reasons->len > 0) {
        api_blame(error, "node", "%s", (char *)reasons->pdata[0]);
        return NULL;
    }
    /* The master looks again in any case. */
    g_autoptr(GPtrArray) blockers = ha_motion_blockers(affinity, status, sid, node);
    g_autoptr(GPtrArray) companions = ha_motion_companions(affinity, status, sid, node);
    const HaService *service = ha_status_service(status, sid);

    if (service != NULL && service->target == NULL && g_strcmp0(service->node, node) == 0) {
        api_warn(call, "%s is on node '%s' already", sid, node);
    }

    if (blockers->len == 0 && !ha_queue_command(cfs, line, error)) {
        return NULL;
    }
    JsonObject *answer = json_object_new();
    json_object_set_string_member(answer, "sid", sid);
    json_object_set_string_member(answer, "requested-node", node);
    if (blockers->len > 0) {
        json_object_set_array_member(answer, "blocking-resources", blocking_rows(blockers));
    } else if (companions->len > 0) {
        json_object_set_array_member(answer, "comigrated-resources", strings(companions));
    }
    return answer;
}

static JsonNode *
queue_move(ApiCall *call, const CommandArgs *args, const char *word, GError **error)
{
    g_autofree char *sid = ha_sid_parse(args->sid, NULL, error);
    CfsClient *cfs = sid != NULL ? api_cfs(call, error) : NULL;

    if (cfs == NULL || !is_managed(cfs, sid, error) || !has_guest(cfs, sid, error)
        || !node_is_there(call, cfs, args->node, true, error)) {
        return NULL;
    }
    JsonObject *answer = ha_request_move(call, cfs, word, sid, args->node, error);
    return answer != NULL ? q_json_node_object(answer) : NULL;
}

static JsonNode *
migrate_run(ApiCall *call, const void *data, GError **error)
{
    return queue_move(call, data, "migrate", error);
}

const ApiMethod api_ha_migrate = {
    .verb = API_POST,
    .path = "/cluster/ha/resources/{sid}/migrate",
    .name = "ha_migrate",
    .doc = "Ask the master to move a service, live if possible.",
    .params = move_params,
    .returns = API_OBJECT,
    .access = MAY_ACT,
    .as_root = true,
    .needs_quorum = true,
    .run = migrate_run,
};

static JsonNode *
relocate_run(ApiCall *call, const void *data, GError **error)
{
    return queue_move(call, data, "relocate", error);
}

const ApiMethod api_ha_relocate = {
    .verb = API_POST,
    .path = "/cluster/ha/resources/{sid}/relocate",
    .name = "ha_relocate",
    .doc = "Ask the master to stop a service and start it on another node.",
    .params = move_params,
    .returns = API_OBJECT,
    .access = MAY_ACT,
    .as_root = true,
    .needs_quorum = true,
    .run = relocate_run,
};

/* ------------------------------------------------------------------ stop, maintenance, disarm */

static JsonNode *
queue(ApiCall *call, const char *line, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);

    return cfs != NULL && ha_queue_command(cfs, line, error) ? q_json_node_null() : NULL;
}

static const ApiParam stop_params[] = {
    API_PARAM(CommandArgs, sid, API_STRING, .doc = "Service id: vm:NUMBER, or the number alone.",
              .format = "pve-ha-resource-or-vm-id"),
    API_PARAM(CommandArgs, timeout, API_INTEGER, API_MIN(0), API_MAX(7 * 24 * 3600),
              .doc = "Seconds until it is killed; 0: at once."),
    { 0 },
};

static JsonNode *
stop_run(ApiCall *call, const void *data, GError **error)
{
    const CommandArgs *args = data;
    g_autofree char *sid = ha_sid_parse(args->sid, NULL, error);
    CfsClient *cfs = sid != NULL ? api_cfs(call, error) : NULL;

    if (cfs == NULL || !is_managed(cfs, sid, error) || !has_guest(cfs, sid, error)) {
        return NULL;
    }
    g_autoptr(HaStatus) status = read_status(cfs);
    if (!is_looked_after(cfs, status, sid, error)) {
        return NULL;
    }
    g_autofree char *line = g_strdup_printf("stop %s %" G_GINT64_FORMAT, sid, args->timeout);
    return queue(call, line, error);
}

const ApiMethod api_ha_stop = {
    .name = "ha_stop",
    .doc = "Ask the master to stop a service.",
    .params = stop_params,
    .access = "root",
    .needs_quorum = true,
    .run = stop_run,
};

static const ApiParam maintenance_params[] = {
    API_PARAM(CommandArgs, action, API_ENUM, API_VALUES("enable", "disable"),
              .doc = "Into maintenance, or back."),
    API_PARAM(CommandArgs, node, API_NODE, .doc = "The node."),
    { 0 },
};

static JsonNode *
maintenance_run(ApiCall *call, const void *data, GError **error)
{
    const CommandArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);
    g_autofree char *line = g_strdup_printf("%s-node-maintenance %s", args->action, args->node);
    bool enable = strcmp(args->action, "enable") == 0;

    if (cfs == NULL || !node_is_there(call, cfs, args->node, enable, error)) {
        return NULL;
    }
    g_autoptr(HaStatus) status = read_status(cfs);
    return !enable || is_armed(status, error) ? queue(call, line, error) : NULL;
}

const ApiMethod api_ha_maintenance = {
    .verb = API_POST,
    .path = "/cluster/ha/status/node-maintenance",
    .name = "ha_node_maintenance",
    .doc = "Ask the master to move services off a node, or to use it again.",
    .params = maintenance_params,
    .access = "perm(/, Sys.Console)",
    .needs_quorum = true,
    .run = maintenance_run,
};

static const ApiParam disarm_params[] = {
    API_PARAM(CommandArgs, resource_mode, API_ENUM, API_NAME("resource-mode"),
              API_VALUES("freeze", "ignore"), .doc = "What happens to services meanwhile."),
    { 0 },
};

static JsonNode *
disarm_run(ApiCall *call, const void *data, GError **error)
{
    const CommandArgs *args = data;
    g_autofree char *line = g_strdup_printf("disarm-ha %s", args->resource_mode);
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(HaStatus) status = cfs != NULL ? read_status(cfs) : NULL;

    if (status == NULL
        || (g_strcmp0(status->disarm_mode, args->resource_mode) != 0 && !is_armed(status, error))) {
        return NULL;
    }
    return queue(call, line, error);
}

const ApiMethod api_ha_disarm = {
    .verb = API_POST,
    .path = "/cluster/ha/status/disarm-ha",
    .name = "ha_disarm",
    .doc = "Release all watchdogs for work on the cluster; services run on.",
    .params = disarm_params,
    .access = MAY_ACT,
    .as_root = true,
    .needs_quorum = true,
    .run = disarm_run,
};

/* ------------------------------------------------------------------ copies that are too old */

static const ApiParam accept_params[] = {
    API_PARAM(CommandArgs, sid, API_STRING, .doc = "Service id: vm:NUMBER, or the number alone.",
              .format = "pve-ha-resource-or-vm-id"),
    { 0 },
};

static JsonNode *
accept_run(ApiCall *call, const void *data, GError **error)
{
    const CommandArgs *args = data;
    g_autofree char *sid = ha_sid_parse(args->sid, NULL, error);
    CfsClient *cfs = sid != NULL ? api_cfs(call, error) : NULL;

    if (cfs == NULL || !is_managed(cfs, sid, error)) {
        return NULL;
    }
    g_autoptr(HaStatus) status = read_status(cfs);
    const HaService *service = ha_status_service(status, sid);
    if (service == NULL || service->loss != HA_LOSS_HELD) {
        q_set_error(error, Q_ERROR_INVALID,
                    "'%s' is not held for the age of its copy; what it does: ha-manager explain %s",
                    sid, sid);
        return NULL;
    }
    g_autofree char *line = g_strdup_printf("accept-loss %s", sid);
    return queue(call, line, error);
}

const ApiMethod api_ha_accept_loss = {
    .verb = API_POST,
    .path = "/cluster/ha/resources/{sid}/accept-loss",
    .doc = "Let a service that is held go on from its newest copy, whatever was written after it.",
    .params = accept_params,
    .access = MAY_ACT,
    .as_root = true,
    .needs_quorum = true,
    .run = accept_run,
};

static JsonNode *
arm_run(ApiCall *call, const void *data, GError **error)
{
    return queue(call, "arm-ha", error);
}

const ApiMethod api_ha_arm = {
    .verb = API_POST,
    .path = "/cluster/ha/status/arm-ha",
    .name = "ha_arm",
    .doc = "End what disarm-ha began.",
    .access = MAY_ACT,
    .as_root = true,
    .needs_quorum = true,
    .run = arm_run,
};
