#include "api/ha/protect.h"
#include "api/call.h"
#include "api/qemu/qemu_priv.h"
#include "api/replication/cautions.h"
#include "backup/ages.h"
#include "ops/ha/protect.h"
#include "replication/core/calendar.h"
#include "replication/core/plan.h"
#include "replication/state/volumes.h"
#include "sys/clock.h"

typedef struct {
    char *node;
    uint32_t vmid;
    bool sync, dry_run;
    char **target;
    char *schedule;
    char *storage_loss;
} ProtectArgs;

static bool
check_repeats(const char *name, const char *value, GError **error)
{
    g_autoptr(GTimeZone) zone = g_time_zone_new_local();
    g_autoptr(Calendar) calendar = calendar_parse(value, error);

    return calendar != NULL
           && (replication_interval_s(value, q_clock_wall_s(), zone) > 0
               || q_set_error(error, Q_ERROR_INVALID, "calendar event '%s' does not repeat",
                              value));
}

#define PARAMS_PLAN                                                                                \
    QEMU_PARAM_NODE(ProtectArgs), QEMU_PARAM_VMID(ProtectArgs),                                    \
        API_PARAM(ProtectArgs, sync, API_BOOLEAN, .optional = true, .def = "0",                    \
                  .doc =                                                                           \
                      "Make one job synchronous, so that a failover loses no completed write."),   \
        API_PARAM(ProtectArgs, target, API_LIST, .optional = true, .format = "pve-node-list",      \
                  .doc =                                                                           \
                      "Nodes that get a replica of its local disks. By default one is chosen."),   \
        API_PARAM(ProtectArgs, schedule, API_TEXT, .optional = true, .max_length = 128,            \
                  .format = "pve-calendar-event", .check = check_repeats,                          \
                  .doc = "Schedule of these jobs. By default a new job runs every minute."),       \
        API_PARAM(ProtectArgs, storage_loss, API_ENUM, API_NAME("storage-loss"), .optional = true, \
                  API_VALUES("report", "relocate"),                                                \
                  .doc = "With relocate, HA also recovers the VM when a storage of its disks is "  \
                         "lost for 30 s. By default the resource's option stays as it is.")

static bool
change_as_caller(gpointer data, bool create, const char *path, JsonObject *parameters,
                 GError **error)
{
    ApiCall *call = data;
    g_autoptr(GError) cause = NULL;
    g_autoptr(JsonNode) done =
        api_on_node(call, call->node, create ? API_POST : API_PUT, path, parameters, &cause);

    if (done == NULL) {
        g_autofree char *why = g_strdelimit(g_strchomp(api_error_text(cause, false)), "\n", ' ');
        return q_set_error(error, cause->code, "%s", why);
    }
    if (json_object_has_member(parameters, "sync")) {
        api_sync_caution_job(call, q_json_string(parameters, "id", ""));
    }
    return true;
}

static HaProtect
options_of(const ProtectArgs *args)
{
    return (HaProtect){ .vmid = args->vmid,
                        .sync = args->sync,
                        .dry_run = args->dry_run,
                        .targets = args->target,
                        .schedule = args->schedule != NULL ? g_strstrip(args->schedule) : NULL,
                        .storage_loss = args->storage_loss,
                        .change = change_as_caller };
}

/* Each step checks its own permissions too, but none may be refused after the first change. */
static bool
check_replication_rights(ApiCall *call, const void *data, GError **error)
{
    uint32_t vmid = ((const ProtectArgs *)data)->vmid;
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(StorageSet) set = cfs != NULL ? storage_set_read(cfs, error) : NULL;
    g_autoptr(GuestFile) file = set != NULL ? guest_file_read(cfs, NULL, vmid, error) : NULL;

    if (file == NULL) {
        return false;
    }
    g_autoptr(GPtrArray) needed = replication_needed_volumes(set, file->config, vmid, false);
    if (needed->len == 0) {
        return true;
    }
    g_autoptr(GPtrArray) volids = replication_volumes(set, file->config, vmid, false, NULL);
    bool allowed = api_require(call, "VM.Replicate", error, "/vms/%u", vmid);
    for (guint i = 0; allowed && volids != NULL && i < volids->len; i++) {
        allowed = qemu_check_space(call, volids->pdata[i], error);
    }
    return allowed;
}

#define ACCESS "and(perm(/, Sys.Audit, Sys.Console), perm(/vms/{vmid}, VM.Audit))+"

bool
api_ha_protect_vm(ApiCall *call, uint32_t vmid, GError **error)
{
    ProtectArgs args = { .vmid = vmid };
    HaProtect options = options_of(&args);

    return api_require(call, "Sys.Audit,Sys.Console", error, "/")
           && api_require(call, "VM.Audit", error, "/vms/%u", vmid)
           && check_replication_rights(call, &args, error)
           && ha_protect(api_ops(call), &options, error);
}

static JsonNode *
protect_run(ApiCall *call, const void *data, GError **error)
{
    HaProtect options = options_of(data);

    return ha_protect(api_ops(call), &options, error) ? q_json_node_null() : NULL;
}

static const ApiParam protect_params[] = {
    PARAMS_PLAN,
    API_PARAM(ProtectArgs, dry_run, API_BOOLEAN, API_NAME("dry-run"), .optional = true, .def = "0",
              .doc = "Print the plan, and change nothing."),
    { 0 },
};

const ApiMethod api_ha_protect = {
    .verb = API_POST,
    .path = "/nodes/{node}/qemu/{vmid}/protect",
    .doc = "Make a VM survive the loss of its node: replicate its local disks, and add it to HA.",
    .params = protect_params,
    .returns = API_UPID,
    .task = "haprotect",
    .task_id = "vmid",
    .access = ACCESS,
    .on_node = "node",
    .as_root = true,
    .needs_quorum = true,
    .prepare = check_replication_rights,
    .run = protect_run,
};

static JsonNode *
preview_run(ApiCall *call, const void *data, GError **error)
{
    HaProtect options = options_of(data);
    JsonObject *preview = check_replication_rights(call, data, error)
                              ? ha_protect_preview(api_ops(call), &options, error)
                              : NULL;

    if (preview == NULL) {
        return NULL;
    }
    g_autofree char *lack = backup_lack_text(api_cfs(call, NULL), options.vmid);
    q_json_set_optional(preview, "backup-warning", lack);
    return q_json_node_object(preview);
}

static const ApiParam preview_params[] = { PARAMS_PLAN, { 0 } };

static const ApiColumn preview_columns[] = {
    { "problems", API_STRINGS, .doc = "What prevents a recovery. With any, nothing is changed." },
    { "warnings", API_STRINGS, .doc = "What a recovery would cost." },
    { "unknown", API_STRINGS, .doc = "Missing or stale facts that were assumed to be good." },
    { "steps", API_STRINGS, .doc = "The changes that would be made." },
    { "outcome", API_STRING, .optional = true, .doc = "What a loss of its node would then cause." },
    { "replicated", API_BOOLEAN, .doc = "The VM has local disks, which need a replica." },
    { "offers-relocate", API_BOOLEAN, .optional = true,
      .doc = "Only storage-loss=relocate would recover the VM if its local storage fails." },
    { "backup-warning", API_STRING, .optional = true,
      .doc = "Set if the VM has no backup, or an overdue one." },
    { 0 },
};

const ApiMethod api_ha_protect_preview = {
    .verb = API_GET,
    .path = "/nodes/{node}/qemu/{vmid}/protect",
    .doc = "Show what protecting a VM would change, or what prevents it.",
    .params = preview_params,
    .returns = API_OBJECT,
    .columns = preview_columns,
    .access = ACCESS,
    .on_node = "node",
    .as_root = true,
    .run = preview_run,
};
