#include "api/storage/site.h"
#include <string.h>
#include "api/backup/backup_priv.h"
#include "api/bandwidth.h"
#include "api/call.h"
#include "api/files.h"
#include "api/qemu/qemu_priv.h"
#include "api/sdn/methods.h"
#include "backup/core/selection.h"
#include "backup/restic/sync.h"
#include "ops/site/recover.h"

char *
api_site_post(gpointer call, const char *node, const char *path, JsonObject *parameters,
              GError **error)
{
    g_autoptr(GError) cause = NULL;
    g_autoptr(JsonNode) response = api_on_node(call, node, API_POST, path, parameters, &cause);

    if (response == NULL) {
        g_autofree char *why = g_strdelimit(g_strchomp(api_error_text(cause, false)), "\n", ' ');

        q_set_error(error, cause->code, "%s", why);
        return NULL;
    }
    return json_node_dup_string(response);
}

bool
api_site_check_restic(ApiCall *call, const char *name, const char *id, bool writes, GError **error)
{
    g_autoptr(StorageSet) set = api_read_storages(call, error);
    const QSection *section = set != NULL ? storage_set_section(set, id, NULL) : NULL;

    if (set == NULL) {
        return false;
    }
    if (section == NULL || !restic_is_storage(section)) {
        return api_blame(error, name, "storage '%s' %s", id,
                         section == NULL ? "does not exist" : "is not of the type restic");
    }
    return !writes || !q_section_get_bool(section, "read-only", false)
           || api_blame(error, name, "storage '%s' is read-only", id);
}

bool
api_site_check_time(const char *name, const char *value, GError **error)
{
    return api_site_time(value) > 0
           || q_set_error(error, Q_ERROR_INVALID,
                          "expected a time such as 2027-01-01T02:30:00Z, or in local time "
                          "2027-01-01 02:30:00");
}

int64_t
api_site_time(const char *value)
{
    g_autoptr(GTimeZone) zone = g_time_zone_new_local();
    g_autoptr(GDateTime) time = g_date_time_new_from_iso8601(value, zone);

    return time != NULL ? g_date_time_to_unix(time) : 0;
}

/* ------------------------------------------------------------------ sync */

typedef struct {
    char *node, *storage, *target;
    uint32_t vmid;
    int64_t bwlimit;
} SyncArgs;

static const ApiParam sync_params[] = {
    API_PARAM(SyncArgs, node, API_NODE, .doc = "Node that does the work."),
    API_PARAM(SyncArgs, storage, API_STORAGE, .doc = "Storage of the type restic to copy from."),
    API_PARAM(SyncArgs, target, API_STORAGE, .doc = "Storage of the type restic to copy to."),
    API_PARAM(SyncArgs, vmid, API_VMID, .optional = true, .doc = "Only this VM's backups."),
    API_PARAM(SyncArgs, bwlimit, API_KIB_S, .optional = true, API_MIN(0),
              .doc = "Limit for writing the copies, in KiB/s; 0: none."),
    { 0 },
};

static bool
sync_prepare(ApiCall *call, const void *data, GError **error)
{
    const SyncArgs *args = data;

    return api_site_check_restic(call, "storage", args->storage, false, error)
           && api_site_check_restic(call, "target", args->target, true, error)
           && (strcmp(args->storage, args->target) != 0
               || api_blame(error, "target", "a storage cannot be copied to itself"));
}

static void
warn(const char *line, gpointer call)
{
    api_warn(call, "%s", line);
}

static const QSection *
active_section(StorageSet *set, const char *id, GError **error)
{
    Storage *storage = storage_get(set, id, error);

    return storage != NULL && storage_activate(storage, error) ? storage_section(storage) : NULL;
}

static JsonNode *
sync_run(ApiCall *call, const void *data, GError **error)
{
    const SyncArgs *args = data;
    g_autoptr(StorageSet) set =
        sync_prepare(call, args, error) ? api_read_storages(call, error) : NULL;
    g_autoptr(GPtrArray) ids = g_ptr_array_new();
    ResticSync sync = { .vmid = args->vmid,
                        .with_config = api_is_root(call) && args->vmid == 0,
                        .copy = { .say = api_say, .data = call },
                        .warn = warn };

    if (set == NULL || (sync.source = active_section(set, args->storage, error)) == NULL
        || (sync.target = active_section(set, args->target, error)) == NULL) {
        return NULL;
    }
    g_ptr_array_add(ids, args->storage);
    g_ptr_array_add(ids, args->target);
    sync.copy.kib_s =
        api_bandwidth(call, "move", ids, api_given(call, "bwlimit") ? args->bwlimit : -1);
    return restic_sync(&sync, error) ? q_json_node_null() : NULL;
}

const ApiMethod api_storage_sync = {
    .verb = API_POST,
    .path = "/nodes/{node}/storage/{storage}/sync",
    .doc =
        "Copy the backups that another restic storage lacks, and apply that storage's retention.",
    .params = sync_params,
    .returns = API_UPID,
    .task = "sync",
    .task_id = "storage",
    .access = "and(perm(/storage/{storage}, Datastore.Allocate), perm(/storage/{target}, "
              "Datastore.Allocate))",
    .on_node = "node",
    .as_root = true,
    .needs_quorum = true,
    .prepare = sync_prepare,
    .run = sync_run,
};

/* ------------------------------------------------------------------ recover */

typedef struct {
    char *node, *storage, *target_storage, *target_bridge, *site_is_off, *cluster, *before;
    char *vmid, *rehearse_bridge;
    int64_t rehearse_timeout;
    bool rehearse, dry_run;
} RecoverArgs;

#define BRIDGE "[-_.A-Za-z0-9]+"

static const ApiParam recover_params[] = {
    API_PARAM(RecoverArgs, node, API_NODE, .doc = "Node that gets the VMs while it has room."),
    API_PARAM(RecoverArgs, storage, API_STORAGE, .doc = "Storage of the type restic."),
    API_PARAM(RecoverArgs, target_storage, API_STRING, API_NAME("target-storage"), .optional = true,
              .min_length = 1, .format = "storage-pair-list",
              .doc = "Storage for all disks, or a list of OLD:NEW. By default the names stay."),
    API_PARAM(RecoverArgs, target_bridge, API_STRING, API_NAME("target-bridge"), .optional = true,
              .pattern = BRIDGE "(:" BRIDGE ")?([,; ]" BRIDGE "(:" BRIDGE ")?)*",
              .doc = "Bridge for all NICs, or a list of OLD:NEW. By default the names stay."),
    API_PARAM(RecoverArgs, vmid, API_STRING, .optional = true, .min_length = 1,
              .format = "pve-vmid-list", .doc = "Only these VMs, even if they were destroyed."),
    API_PARAM(RecoverArgs, site_is_off, API_STRING, API_NAME("site-is-off"), .optional = true,
              .min_length = 1, .max_length = 64,
              .doc = "The lost cluster. Confirms that none of its VMs runs or will start."),
    API_PARAM(RecoverArgs, cluster, API_STRING, .optional = true, .min_length = 1, .max_length = 64,
              .doc = "For a rehearsal or a dry run: the cluster, if the storage has several."),
    API_PARAM(RecoverArgs, before, API_TEXT, .optional = true, .max_length = 64,
              .check = api_site_check_time,
              .doc = "Ignore what was backed up or destroyed after this time."),
    API_PARAM(RecoverArgs, rehearse, API_BOOLEAN, .optional = true, .def = "0",
              .doc = "Only test that each VM boots, as a temporary VM without a network."),
    API_PARAM(RecoverArgs, rehearse_bridge, API_STRING, API_NAME("rehearse-bridge"),
              .optional = true, .requires = "rehearse", .pattern = BRIDGE,
              .doc = "An isolated bridge for the rehearsal."),
    API_PARAM(RecoverArgs, rehearse_timeout, API_INTEGER, API_NAME("rehearse-timeout"),
              .optional = true, .requires = "rehearse", API_MIN(1), API_MAX(86400),
              .doc = "Seconds to wait for each guest agent."),
    API_PARAM(RecoverArgs, dry_run, API_BOOLEAN, API_NAME("dry-run"), .optional = true, .def = "0",
              .doc = "Check and print the plan, and change nothing."),
    { 0 },
};

/* Each restore checks its own permissions too, but these must not be refused halfway. */
static bool
permit(gpointer call, const RecoveryVm *vm, GError **error)
{
    for (guint i = 0; i < vm->disks->len; i++) {
        if (!qemu_check_space(call, g_array_index(vm->disks, RecoveryDisk, i).storage, error)) {
            return false;
        }
    }
    for (guint i = 0; i < vm->nics->len; i++) {
        if (!api_sdn_check_nic(call, vm->nics->pdata[i], error)) {
            return false;
        }
    }
    return api_require(call, vm->starts ? "VM.Allocate,VM.PowerMgmt" : "VM.Allocate", error,
                       "/vms/%u", vm->vmid);
}

static SiteRecovery
options_of(ApiCall *call, const RecoverArgs *args)
{
    bool is_real = !args->rehearse && !args->dry_run;

    return (SiteRecovery){
        .storage = args->storage,
        .cluster = args->site_is_off != NULL || is_real ? args->site_is_off : args->cluster,
        .storage_map = args->target_storage,
        .bridge_map = args->target_bridge,
        .before_s = args->before != NULL ? api_site_time(args->before) : 0,
        .rehearses = args->rehearse,
        .dry_run = args->dry_run,
        .rehearse_bridge = args->rehearse_bridge,
        .rehearse_timeout_s = args->rehearse_timeout,
        .uses_other_nodes = api_is_root(call),
        .post = api_site_post,
        .permit = permit,
    };
}

static bool
recover_prepare(ApiCall *call, const void *data, GError **error)
{
    const RecoverArgs *args = data;
    SiteRecovery options = options_of(call, args);
    g_auto(SiteSurvey) survey = { 0 };

    if (args->cluster != NULL && args->site_is_off != NULL
        && strcmp(args->cluster, args->site_is_off) != 0) {
        return api_blame(error, "cluster", "option conflicts with option 'site-is-off'");
    }
    if (!args->rehearse && (args->rehearse_bridge != NULL || args->rehearse_timeout != 0)) {
        return api_blame(error, "rehearse", "the other options are for a rehearsal");
    }
    return api_site_check_restic(call, "storage", args->storage, false, error)
           && site_survey_begin(&survey, api_ops(call), &options, error);
}

static JsonNode *
recover_run(ApiCall *call, const void *data, GError **error)
{
    const RecoverArgs *args = data;
    SiteRecovery options = options_of(call, args);
    g_autoptr(GArray) vmids = args->vmid != NULL ? backup_vmid_list(args->vmid) : NULL;

    options.vmids = vmids;
    return site_recover(api_ops(call), &options, error) ? q_json_node_null() : NULL;
}

const ApiMethod api_storage_recover = {
    .verb = API_POST,
    .path = "/nodes/{node}/storage/{storage}/recover",
    .doc = "Start the VMs of a lost cluster from their newest backups, in their start order.",
    .params = recover_params,
    .returns = API_UPID,
    .task = "siterecover",
    .task_id = "storage",
    .access = "perm(/storage/{storage}, Datastore.Allocate)+",
    .on_node = "node",
    .as_root = true,
    .needs_quorum = true,
    .prepare = recover_prepare,
    .run = recover_run,
};
