#include <string.h>
#include "api/cluster/rolling_update.h"
#include "api/ha/methods.h"
#include "api/ha/ha_priv.h"
#include "api/preflight/preflight.h"
#include "guest/config/import_hold.h"
#include "ops/ha/detach.h"
#include "ops/ha/node_down.h"
#include "ops/ha/recover.h"
#include "ops/update/evacuate.h"
#include "ops/update/state.h"

/* Requests to the master: a line each in its queue; the answer says only that it was queued. */

typedef struct {
    char *sid;
    char *node;
    int64_t timeout;
    char *resource_mode;
    char *action;
    bool all_vms, allow_shutdown;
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
           || q_wrap_error(
               error, cause, Q_ERROR_NOT_FOUND,
               "%s: restore its configuration file, or remove the resource: ha-manager remove %s",
               cause->message, sid);
}

/* ------------------------------------------------------------------ moving */

static const ApiParam move_params[] = {
    API_PARAM(CommandArgs, sid, API_STRING, .doc = "HA resource ID: vm:VMID, or just the VMID.",
              .format = "pve-ha-resource-or-vm-id"),
    API_PARAM(CommandArgs, node, API_NODE, .doc = "Target node."),
    { 0 },
};

static JsonNode *
queue_move(ApiCall *call, const CommandArgs *args, const char *word, GError **error)
{
    g_autofree char *sid = ha_sid_parse(args->sid, NULL, error);
    CfsClient *cfs = sid != NULL ? api_cfs(call, error) : NULL;

    if (cfs == NULL || !is_managed(cfs, sid, error) || !has_guest(cfs, sid, error)
        || !ha_check_node(cfs, "node", args->node, true, error)) {
        return NULL;
    }
    JsonObject *answer = ha_request_move(api_ops(call), cfs, word, sid, args->node, NULL, error);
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
    .doc = "Request the migration of an HA resource, live if possible.",
    .params = move_params,
    .returns = API_OBJECT,
    .access = MAY_ACT,
    .as_root = true,
    .evacuates = true,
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
    .doc = "Request that an HA resource is stopped and started on another node.",
    .params = move_params,
    .returns = API_OBJECT,
    .access = MAY_ACT,
    .as_root = true,
    .evacuates = true,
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
    API_PARAM(CommandArgs, sid, API_STRING, .doc = "HA resource ID: vm:VMID, or just the VMID.",
              .format = "pve-ha-resource-or-vm-id"),
    API_PARAM(CommandArgs, timeout, API_INTEGER, API_MIN(0), API_MAX(7 * 24 * 3600),
              .doc = "Seconds until the VM is killed; 0: immediately."),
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
    if (!ha_takes_requests(cfs, sid, error)) {
        return NULL;
    }
    g_autofree char *line = g_strdup_printf("stop %s %" G_GINT64_FORMAT, sid, args->timeout);
    return queue(call, line, error);
}

const ApiMethod api_ha_stop = {
    .name = "ha_stop",
    .doc = "Request that an HA resource is stopped.",
    .params = stop_params,
    .access = "root",
    .needs_quorum = true,
    .run = stop_run,
};

static const ApiParam maintenance_params[] = {
    API_PARAM(CommandArgs, action, API_ENUM, API_VALUES("enable", "disable"),
              .doc = "Enable or disable maintenance mode."),
    API_PARAM(CommandArgs, node, API_NODE, .doc = "The node."),
    API_PARAM(CommandArgs, all_vms, API_BOOLEAN, API_NAME("all-vms"), .optional = true,
              .doc = "Also migrate the running VMs outside HA. They return when the maintenance "
                     "ends."),
    API_PARAM(CommandArgs, allow_shutdown, API_BOOLEAN, API_NAME("allow-shutdown"),
              .optional = true, .requires = "all-vms",
              .doc = "Shut down VMs that cannot migrate, and start them again afterwards."),
    { 0 },
};

static bool
check_not_updating(CfsClient *cfs, const char *node, GError **error)
{
    g_autoptr(UpdateState) update = update_state_read(cfs, NULL);

    return update == NULL || update->status != UPDATE_RUNNING
           || strcmp(update_state_node(update), node) != 0
           || q_set_error(error, Q_ERROR_BUSY,
                          "%s is being updated: wait, or run pvecm rolling-update-cancel", node);
}

static JsonNode *
maintenance_run(ApiCall *call, const void *data, GError **error)
{
    const CommandArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);
    bool enable = strcmp(args->action, "enable") == 0;

    if (cfs == NULL || !ha_check_node(cfs, "node", args->node, enable && args->all_vms, error)
        || (!enable && !check_not_updating(cfs, args->node, error))) {
        return NULL;
    }
    api_preflight(call,
                  &(PreflightRequest){ enable ? PREFLIGHT_MAINTENANCE : PREFLIGHT_END_MAINTENANCE,
                                       .node = args->node, .all_vms = args->all_vms,
                                       .allow_shutdown = args->allow_shutdown });
    if (enable ? args->all_vms : evacuation_is_recorded(cfs, args->node)) {
        api_give_deferred_cautions(call);
        return api_move_all_vms(call, args->node, enable, args->allow_shutdown, error)
                   ? q_json_node_null()
                   : NULL;
    }
    g_autoptr(HaStatus) status = ha_status_read(cfs);
    HaNodeState state = ha_status_node(status, args->node);
    bool is_offline = !node_down_is_online(cfs, args->node) || state == HA_NODE_FENCE;
    g_autofree char *line = g_strdup_printf("%s-%s-maintenance %s", args->action,
                                            enable && is_offline ? "offline" : "node", args->node);
    return !enable || ha_check_armed(status, error) ? queue(call, line, error) : NULL;
}

const ApiMethod api_ha_maintenance = {
    .verb = API_POST,
    .path = "/cluster/ha/status/node-maintenance",
    .name = "ha_node_maintenance",
    .doc = "Put a node into maintenance mode, which migrates its HA resources away, or take it out "
           "again.",
    .params = maintenance_params,
    .access = "perm(/, Sys.Console)",
    .as_root = true,
    .evacuates = true,
    .needs_quorum = true,
    .run = maintenance_run,
};

static const ApiParam disarm_params[] = {
    API_PARAM(CommandArgs, resource_mode, API_ENUM, API_NAME("resource-mode"),
              API_VALUES("freeze", "ignore"),
              .doc = "How HA resources are treated while HA is disarmed."),
    { 0 },
};

static JsonNode *
disarm_run(ApiCall *call, const void *data, GError **error)
{
    const CommandArgs *args = data;
    g_autofree char *line = g_strdup_printf("disarm-ha %s", args->resource_mode);
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(HaStatus) status = cfs != NULL ? ha_status_read(cfs) : NULL;

    if (status == NULL
        || (g_strcmp0(status->disarm_mode, args->resource_mode) != 0
            && !ha_check_armed(status, error))) {
        return NULL;
    }
    return queue(call, line, error);
}

const ApiMethod api_ha_disarm = {
    .verb = API_POST,
    .path = "/cluster/ha/status/disarm-ha",
    .name = "ha_disarm",
    .doc = "Disarm HA: release all watchdogs for maintenance of the cluster. VMs keep running.",
    .params = disarm_params,
    .access = MAY_ACT,
    .as_root = true,
    .needs_quorum = true,
    .run = disarm_run,
};

/* ------------------------------------------------------------------ copies that are too old */

static const ApiParam accept_params[] = {
    API_PARAM(CommandArgs, sid, API_STRING, .doc = "HA resource ID: vm:VMID, or just the VMID.",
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
    g_autofree char *detached = NULL;
    bool accepted = ha_accept_loss(cfs, sid, call->user, &detached, error);
    if (detached != NULL) {
        api_caution(call, detached);
    }
    return accepted ? q_json_node_null() : NULL;
}

const ApiMethod api_ha_accept_loss = {
    .verb = API_POST,
    .path = "/cluster/ha/resources/{sid}/accept-loss",
    .doc = "Recover a VM from its newest replica however old, and without the disks that have no "
           "replica.",
    .params = accept_params,
    .access = MAY_ACT,
    .as_root = true,
    .needs_quorum = true,
    .run = accept_run,
};

static JsonNode *
recover_run(ApiCall *call, const void *data, GError **error)
{
    const CommandArgs *args = data;
    g_autofree char *sid = ha_sid_parse(args->sid, NULL, error);
    CfsClient *cfs = sid != NULL ? api_cfs(call, error) : NULL;

    if (cfs == NULL || !is_managed(cfs, sid, error) || !has_guest(cfs, sid, error)) {
        return NULL;
    }
    return ha_request_recovery(cfs, sid, error) ? q_json_node_null() : NULL;
}

const ApiMethod api_ha_recover = {
    .verb = API_POST,
    .path = "/cluster/ha/resources/{sid}/recover",
    .name = "ha_recover",
    .doc = "Let HA continue with a resource that is in state error, or frozen on an offline node.",
    .params = accept_params,
    .access = MAY_ACT,
    .as_root = true,
    .needs_quorum = true,
    .run = recover_run,
};

static JsonNode *
arm_run(ApiCall *call, const void *data, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);

    if (cfs == NULL || !guest_import_check(cfs, error)) {
        q_prefix_error(error, "cannot arm HA: ");
        return NULL;
    }
    return queue(call, "arm-ha", error);
}

const ApiMethod api_ha_arm = {
    .verb = API_POST,
    .path = "/cluster/ha/status/arm-ha",
    .name = "ha_arm",
    .doc = "Arm HA again after disarm-ha.",
    .access = MAY_ACT,
    .as_root = true,
    .needs_quorum = true,
    .run = arm_run,
};
