#include "api/backup/restore.h"
#include "api/call.h"
#include "api/files.h"
#include "api/ha/protect.h"
#include "api/qemu/qemu_priv.h"
#include "base/sorted.h"
#include "guest/core/empty_value.h"
#include "guest/core/pending.h"
#include "guest/device/hook_script.h"
#include "ops/ha/files.h"
#include "ops/vm/create.h"
#include "ops/vm/destroy.h"
#include "replication/core/calendar.h"

/* ------------------------------------------------------------------ create */

typedef struct {
    char *node;
    uint32_t vmid;
    GHashTable *keys;
    bool start;
    char *storage;
    char *pool;
    char *cdrom;
    bool ha_managed, ha_protect;
    char *replicate_to, *replicate_schedule;
    int64_t smp;
    char *archive;
    RESTORE_FIELDS;
} CreateArgs;

static const ApiParam create_params[] = {
    API_PARAM(CreateArgs, node, API_NODE, .doc = "Node on which to create the VM."),
    QEMU_PARAM_VMID(CreateArgs),
    API_PARAM(CreateArgs, keys, API_SPLICE, .splice = &qemu_keys),
    API_PARAM(CreateArgs, start, API_BOOLEAN, .optional = true, .def = "0",
              .doc = "Start it afterwards."),
    API_PARAM(CreateArgs, storage, API_STORAGE, .optional = true,
              .doc =
                  "Storage for disks that name none (\"SIZE\" alone), or for all restored disks."),
    API_PARAM(CreateArgs, pool, API_STRING, .optional = true, .doc = "Pool to add it to."),
    QEMU_PARAM_CDROM(CreateArgs),
    API_PARAM(CreateArgs, ha_managed, API_BOOLEAN, API_NAME("ha-managed"), .optional = true,
              .def = "0", .doc = "Add it as an HA resource."),
    API_PARAM(CreateArgs, ha_protect, API_BOOLEAN, API_NAME("ha-protect"), .optional = true,
              .def = "0", .doc = "Protect it afterwards, as ha-manager protect does."),
    API_PARAM(CreateArgs, replicate_to, API_NODE, API_NAME("replicate-to"), .optional = true,
              .doc = "Create a job that replicates its local disks to this node."),
    API_PARAM(CreateArgs, replicate_schedule, API_STRING, API_NAME("replicate-schedule"),
              .optional = true, .max_length = 128, .requires = "replicate-to",
              .doc = "Schedule of that job."),
    QEMU_PARAM_SMP(CreateArgs),
    QEMU_PARAM_WORKING_STORAGE,
    API_PARAM(CreateArgs, archive, API_STRING, .optional = true, .max_length = 255,
              .doc = "Restore this backup: a volume ID, or for root@pam a path."),
    RESTORE_PARAMS(CreateArgs),
    { 0 },
};

/* Turns the shorthands into plain keys. "4" with --storage local means "local:4". */
static void
expand_keys(const CreateArgs *args)
{
    GHashTableIter iter;
    gpointer key, value;

    qemu_take_cdrom(args->keys, args->cdrom);
    qemu_take_smp(args->keys, args->smp);
    g_hash_table_iter_init(&iter, args->keys);
    while (args->storage != NULL && g_hash_table_iter_next(&iter, &key, &value)) {
        if (guest_key_is_disk(guest_key_find(key, NULL))
            && q_matches("\\d+(\\.\\d+)?(,.*)?", value)) {
            g_hash_table_iter_replace(&iter,
                                      g_strdup_printf("%s:%s", args->storage, (char *)value));
        }
    }
}

static ApiRestore
restore_of(const CreateArgs *args)
{
    expand_keys(args);
    return API_RESTORE_OF(args);
}

static bool
check_replication(ApiCall *call, const CreateArgs *args, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(GError) cause = NULL;
    g_autoptr(Calendar) schedule =
        args->replicate_schedule != NULL ? calendar_parse(args->replicate_schedule, &cause) : NULL;

    if (cfs == NULL || !ha_check_node(cfs, "replicate-to", args->replicate_to, false, error)) {
        return false;
    }
    if (strcmp(args->replicate_to, call->node) == 0) {
        return api_blame(error, "replicate-to", "the VM is created on node '%s' itself",
                         call->node);
    }
    return cause == NULL || api_blame(error, "replicate-schedule", "%s", cause->message);
}

/* Whatever can be refused is refused here, before there is a task or a file. */
static bool
create_prepare(ApiCall *call, const void *data, GError **error)
{
    const CreateArgs *args = data;

    if (args->replicate_to != NULL && !check_replication(call, args, error)) {
        return false;
    }
    if (args->archive != NULL) {
        ApiRestore restore = restore_of(args);

        if (args->rehearse
            && (args->ha_managed || args->ha_protect || args->replicate_to != NULL)) {
            return api_blame(error, "rehearse", "a temporary VM gets neither HA nor replication");
        }
        return api_restore_prepare(call, &restore, error);
    }
    if (!api_restore_check_none(call, &API_RESTORE_OF(args), error)) {
        return false;
    }
    if (args->force || args->unique || api_given(call, "bwlimit")) {
        return api_blame(error,
                         args->force    ? "force"
                         : args->unique ? "unique"
                                        : "bwlimit",
                         "applies only to a restore (option archive)");
    }
    g_autoptr(StorageSet) set = api_read_storages(call, error);
    g_autoptr(GuestConfig) config = guest_config_parse(NULL);

    if (set == NULL || !vm_check_vacant(api_ops(call), args->vmid, error)
        || !qemu_check_pool(call, args->pool, error)) {
        return false;
    }
    expand_keys(args);
    g_autoptr(GPtrArray) names = q_sorted_keys(args->keys); /* with what `cdrom` has become */
    for (guint i = 0; i < names->len; i++) {
        const char *name = names->pdata[i];
        const char *value = g_hash_table_lookup(args->keys, name);

        if (guest_value_unsets(name, value)) {
            continue;
        }
        if (!qemu_check_key(call, args->vmid, args->pool, name, value, NULL, error)
            || !qemu_check_value(call, set, name, value, error)) {
            return false;
        }
        guest_set(guest_config_main(config), name, value);
    }
    return qemu_check_section(api_ops(call), guest_config_main(config), args->keys, error);
}

static void
add_replication_job(ApiCall *call, const CreateArgs *args)
{
    g_autofree char *id = g_strdup_printf("%u-0", args->vmid);
    g_autoptr(JsonObject) parameters = json_object_new();
    g_autoptr(GError) failed = NULL;

    json_object_set_string_member(parameters, "id", id);
    json_object_set_string_member(parameters, "type", "local");
    json_object_set_string_member(parameters, "target", args->replicate_to);
    q_json_set_optional(parameters, "schedule", args->replicate_schedule);
    g_autoptr(JsonNode) done =
        api_on_node(call, call->node, API_POST, "/cluster/replication", parameters, &failed);
    if (done == NULL) {
        g_autofree char *why = g_strdelimit(g_strchomp(api_error_text(failed, false)), "\n", ' ');
        api_warn(call, "VM %u was created, but its replication job was not: %s", args->vmid, why);
    }
}

/* The manager starts it, or keeps it stopped. */
static void
put_under_ha(ApiCall *call, const CreateArgs *args)
{
    g_autofree char *sid = g_strdup_printf("vm:%u", args->vmid);
    g_autoptr(JsonObject) parameters = json_object_new();
    g_autoptr(GError) failed = NULL;

    json_object_set_string_member(parameters, "sid", sid);
    json_object_set_string_member(parameters, "state",
                                  args->start || args->live_restore ? "started" : "stopped");
    g_autoptr(JsonNode) done =
        api_on_node(call, call->node, API_POST, "/cluster/ha/resources", parameters, &failed);
    if (done == NULL) {
        api_warn(call, "VM %u was created, but could not be added to HA: %s", args->vmid,
                 failed->message);
    }
}

/* Not a warning, because Terraform fails on a task that ends with one. */
static void
report_missing_boot_device(ApiCall *call, const CreateArgs *args, const GuestSection *section)
{
    if (g_hash_table_contains(args->keys, "boot") && !guest_check_boot(section, false, NULL)) {
        api_log(call, "boot: the order names a device that the VM does not have yet");
    }
}

static JsonNode *
create_run(ApiCall *call, const void *data, GError **error)
{
    const CreateArgs *args = data;
    /* A job's first run begins at once, and would fail during a later start by the LRM. */
    bool start_here =
        args->start && (!args->ha_managed || args->replicate_to != NULL || args->ha_protect);
    VmCreate create = { args->vmid, args->keys, args->pool, start_here };
    ApiRestore restore = restore_of(args);
    const char *hook = g_hash_table_lookup(args->keys, "hookscript");

    restore.start = create.start;
    if (hook != NULL && *hook != '\0' && api_is_root(call)
        && (api_cfs(call, error) == NULL
            || !hook_script_approve(api_cfs(call, NULL), hook, error))) {
        return NULL;
    }
    if (!(args->archive != NULL ? api_restore_run(call, &restore, error)
                                : vm_create(api_ops(call), &create, error))) {
        return NULL;
    }
    if (args->rehearse) {
        return q_json_node_null();
    }
    g_autoptr(GuestFile) file = guest_file_read(api_cfs(call, NULL), NULL, args->vmid, NULL);
    if (file != NULL) {
        qemu_report_no_effect(call, NULL, guest_config_main(file->config), args->keys);
        report_missing_boot_device(call, args, guest_config_main(file->config));
    }
    if (args->replicate_to != NULL) {
        add_replication_job(call, args);
    }
    if (args->ha_managed) {
        put_under_ha(call, args);
    }
    g_autoptr(GError) failed = NULL;
    if (args->ha_protect && !api_ha_protect_vm(call, args->vmid, &failed)) {
        api_warn(call, "VM %u was created without protection: %s", args->vmid, failed->message);
    }
    return q_json_node_null();
}

const ApiMethod api_qemu_create = {
    .verb = API_POST,
    .path = "/nodes/{node}/qemu",
    .doc = "Create a VM, or restore one from a backup.",
    .params = create_params,
    .returns = API_UPID,
    .task = "qmcreate",
    .task_id = "vmid",
    .access = "or(perm(/vms/{vmid}, VM.Allocate), pool?perm(/pool/{pool}, VM.Allocate), "
              "archive?perm(/vms/{vmid}, VM.Backup))+",
    .on_node = "node",
    .as_root = true,
    .needs_quorum = true,
    .prepare = create_prepare,
    .run = create_run,
};

/* ------------------------------------------------------------------ destroy */

typedef struct {
    char *node;
    uint32_t vmid;
    bool purge;
    bool skiplock;
    bool unreferenced;
} DestroyArgs;

static const ApiParam destroy_params[] = {
    QEMU_PARAM_NODE(DestroyArgs),
    QEMU_PARAM_VMID(DestroyArgs),
    API_PARAM(DestroyArgs, purge, API_BOOLEAN, .optional = true,
              .doc = "Also remove it from HA, replication and backup jobs."),
    QEMU_PARAM_SKIPLOCK(DestroyArgs),
    API_PARAM(DestroyArgs, unreferenced, API_BOOLEAN, API_NAME("destroy-unreferenced-disks"),
              .optional = true, .def = "0",
              .doc = "Also delete images of this VM that its configuration does not name."),
    { 0 },
};

static VmDestroy
destroy_options(const DestroyArgs *args)
{
    return (VmDestroy){ args->vmid, args->purge, args->skiplock, args->unreferenced };
}

static bool
destroy_prepare(ApiCall *call, const void *data, GError **error)
{
    const DestroyArgs *args = data;
    VmDestroy destroy = destroy_options(args);
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(GuestFile) file = cfs != NULL ? guest_file_read(cfs, NULL, args->vmid, error) : NULL;

    return file != NULL && qemu_check_skiplock(call, args->skiplock, error)
           && vm_destroy_check(&destroy, cfs, file, error);
}

static JsonNode *
destroy_run(ApiCall *call, const void *data, GError **error)
{
    VmDestroy destroy = destroy_options(data);

    return vm_destroy(api_ops(call), &destroy, error) ? q_json_node_null() : NULL;
}

const ApiMethod api_qemu_destroy = {
    .verb = API_DELETE,
    .path = "/nodes/{node}/qemu/{vmid}",
    .doc = "Delete a VM and the volumes that it owns.",
    .params = destroy_params,
    .returns = API_UPID,
    .task = "qmdestroy",
    .task_id = "vmid",
    .access = "perm(/vms/{vmid}, VM.Allocate)",
    .on_node = "node",
    .as_root = true,
    .needs_quorum = true,
    .prepare = destroy_prepare,
    .run = destroy_run,
};
