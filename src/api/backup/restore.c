#include "api/backup/restore.h"
#include <string.h>
#include "api/backup/backup_priv.h"
#include "api/bandwidth.h"
#include "api/qemu/qemu_priv.h"
#include "backup/jobs.h"
#include "base/sorted.h"
#include "guest/core/pending.h"

/* ------------------------------------------------------------------ permissions */

/* Privileges on a pool count only for a VM that is created in it. */
static const char *
granting_pool(const VmRestore *args, const GuestFile *present)
{
    return present == NULL ? args->pool : NULL;
}

static bool
require_on_vm(ApiCall *call, const VmRestore *args, const GuestFile *present, const char *privilege,
              GError **error)
{
    const char *pool = granting_pool(args, present);

    return (pool != NULL && api_require(call, privilege, NULL, "/pool/%s", pool))
           || api_require(call, privilege, error, "/vms/%u", args->vmid);
}

static bool
is_in_pool(ApiCall *call, const VmRestore *args)
{
    g_autoptr(GPtrArray) guests = backup_guests(api_cfs(call, NULL), NULL);
    const BackupGuest *guest = guests != NULL ? backup_guests_find(guests, args->vmid) : NULL;

    return guest != NULL && g_strcmp0(guest->pool, args->pool) == 0;
}

static bool
check_vm_privileges(ApiCall *call, const ApiRestore *restore, const GuestFile *present,
                    GError **error)
{
    const VmRestore *args = &restore->vm;
    bool changes_pool = args->pool != NULL && (present == NULL || !is_in_pool(call, args));
    bool replaces =
        present != NULL && !changes_pool && require_on_vm(call, args, present, "VM.Backup", NULL);

    return (replaces || require_on_vm(call, args, present, "VM.Allocate", error))
           && (!changes_pool || qemu_check_pool(call, args->pool, error))
           && (!vm_restore_takes_over(api_ops(call), present)
               || require_on_vm(call, args, present, "VM.Migrate", error))
           && (!restore->start || require_on_vm(call, args, present, "VM.PowerMgmt", error));
}

/* As if the caller had sent the key. */
static bool
check_key(ApiCall *call, const VmRestorePlan *plan, const char *key, GError **error)
{
    const char *value = guest_get(plan->section, key);
    const char *present =
        plan->present != NULL ? guest_get(guest_config_main(plan->present->config), key) : NULL;
    bool overridden = g_hash_table_contains(plan->args.keys, key);
    g_autoptr(GError) cause = NULL;

    /* The restore sets these two itself. */
    if (!overridden && q_is_word_of("meta vmgenid", key)) {
        return true;
    }
    if (!overridden && g_strcmp0(value, present) != 0 && !qemu_keys.check(key, value, &cause)) {
        return q_wrap_error(
            error, cause, Q_ERROR_INVALID, "the archive's option '%s' is invalid%s: %s", key,
            backup_key_is_drive(key) ? "" : " (give another value to override it)", cause->message);
    }
    return vm_restore_keeps(plan, key)
           || qemu_check_key(call, plan->args.vmid, granting_pool(&plan->args, plan->present), key,
                             value, present, error);
}

static bool
check_firewall(ApiCall *call, const VmRestorePlan *plan, GError **error)
{
    g_autofree char *path = g_strdup_printf("firewall/%u.fw", plan->args.vmid);
    g_autofree char *present =
        plan->present != NULL ? cfs_read(api_cfs(call, NULL), path, NULL, NULL, NULL) : NULL;
    const char *stored = plan->contents->firewall;

    return stored == NULL || g_strcmp0(stored, present) == 0
           || require_on_vm(call, &plan->args, plan->present, "VM.Config.Network", error);
}

/* As if the caller had deleted each of @keys, or reverted its pending change. */
static bool
check_dropped(ApiCall *call, const VmRestorePlan *plan, GPtrArray *keys, bool pending,
              GError **error)
{
    const GuestSection *present = guest_config_main(plan->present->config);

    for (guint i = 0; i < keys->len; i++) {
        const char *name = keys->pdata[i];
        const GuestKey *key = guest_key_find(name, NULL);
        /* Unused disks are kept, and the restore manages the others itself. */
        bool is_exempt = q_is_word_of("meta vmgenid parent", name)
                         || (key != NULL && key->properties == guest_unused_rows);

        if (!is_exempt && (pending || guest_get(plan->section, name) == NULL)
            && !qemu_check_key(call, plan->args.vmid, NULL, name, NULL,
                               pending ? NULL : guest_get(present, name), error)) {
            return q_prefix_error(error, "the restore would remove the %s '%s': ",
                                  pending ? "pending change of" : "option", name);
        }
    }
    return true;
}

static bool
check_removals(ApiCall *call, const VmRestorePlan *plan, GError **error)
{
    if (plan->present == NULL) {
        return true;
    }
    GuestConfig *config = plan->present->config;
    g_autoptr(GPtrArray) current = guest_section_keys(guest_config_main(config));
    g_autoptr(GPtrArray) pending = guest_section_keys(guest_config_pending(config));
    g_autoptr(GPtrArray) deletions = q_sorted_keys(guest_deletions(config));
    return check_dropped(call, plan, current, false, error)
           && check_dropped(call, plan, pending, true, error)
           && check_dropped(call, plan, deletions, true, error);
}

static bool
check_plan(ApiCall *call, const VmRestorePlan *plan, GError **error)
{
    g_autoptr(GPtrArray) keys = guest_section_keys(plan->section);
    g_autoptr(GHashTable) changed = g_hash_table_new(g_str_hash, g_str_equal);

    for (guint i = 0; i < plan->storages->len; i++) {
        if (!qemu_check_space(call, plan->storages->pdata[i], error)) {
            return false;
        }
    }
    for (guint i = 0; i < keys->len; i++) {
        if (!check_key(call, plan, keys->pdata[i], error)) {
            return false;
        }
        /* The boot order may name a disk that the backup has left out. */
        if (strcmp(keys->pdata[i], "boot") != 0 || g_hash_table_contains(plan->args.keys, "boot")) {
            g_hash_table_add(changed, keys->pdata[i]);
        }
    }
    /* New identifiers are a change like any other. */
    return (!plan->args.unique || plan->present == NULL
            || (require_on_vm(call, &plan->args, plan->present, "VM.Config.Network", error)
                && require_on_vm(call, &plan->args, plan->present, "VM.Config.HWType", error)))
           && check_removals(call, plan, error) && check_firewall(call, plan, error)
           && qemu_check_section(api_ops(call), plan->section, changed, error);
}

/* @present: (out) (transfer full) (nullable) */
static bool
check_request(ApiCall *call, const ApiRestore *restore, GuestFile **present, GError **error)
{
    if (strcmp(restore->vm.archive, "-") == 0) {
        return api_blame(error, "archive", "only the command qmrestore reads standard input");
    }
    return api_backup_check_archive(call, restore->vm.archive, error)
           && qemu_check_storage(call, restore->vm.storage, error)
           && vm_restore_find_present(api_ops(call), &restore->vm, present, error)
           && check_vm_privileges(call, restore, *present, error);
}

static VmRestorePlan *
checked_plan(ApiCall *call, const ApiRestore *restore, GError **error)
{
    g_autoptr(GuestFile) present = NULL;
    g_autoptr(VmRestorePlan) plan =
        check_request(call, restore, &present, error)
            ? vm_restore_plan(api_ops(call), &restore->vm, g_steal_pointer(&present), error)
            : NULL;

    return plan != NULL && check_plan(call, plan, error) ? g_steal_pointer(&plan) : NULL;
}

/* ------------------------------------------------------------------ the task */

bool
api_restore_prepare(ApiCall *call, const ApiRestore *restore, GError **error)
{
    g_autoptr(GuestFile) present = NULL;

    api_set_task(call, "qmrestore", NULL);
    if (backup_is_stream_path(restore->vm.archive)) {
        return check_request(call, restore, &present, error); /* it can be read only once */
    }
    g_autoptr(VmRestorePlan) plan = checked_plan(call, restore, error);
    return plan != NULL;
}

static void
start_restored(ApiCall *call, uint32_t vmid)
{
    g_autoptr(GError) error = NULL;
    g_auto(GuestHa) ha = { 0 };
    GuestCall guest;

    if (!qemu_guest_call(call, vmid, &guest, &error) || !guest_ha_read(guest.cfs, vmid, &ha, &error)
        || !(ha.managed ? guest_ha_request(guest.cfs, vmid, "started", &error)
                        : guest_start(&guest, &error))) {
        api_warn(call, "VM %u was restored, but not started: %s", vmid, error->message);
    }
}

bool
api_restore_run(ApiCall *call, const ApiRestore *restore, GError **error)
{
    g_autoptr(VmRestorePlan) plan = checked_plan(call, restore, error);
    int64_t asked = api_given(call, "bwlimit") ? restore->kib_s : -1;

    if (plan == NULL
        || !vm_restore_run(api_ops(call), plan,
                           api_bandwidth(call, "restore", plan->storages, asked), error)) {
        return false;
    }
    g_clear_pointer(&plan, vm_restore_plan_free);
    if (restore->start) {
        start_restored(call, restore->vm.vmid);
    }
    return true;
}

/* ------------------------------------------------------------------ qmrestore */

typedef struct {
    char *archive;
    uint32_t vmid;
    bool verify;
    char *storage, *pool;
    bool force, unique, start;
    int64_t bwlimit;
    GHashTable *keys;
} CommandArgs;

static const ApiParam command_params[] = {
    API_PARAM(CommandArgs, archive, API_STRING, .min_length = 1,
              .doc = "A volume ID, a file, or - for standard input."),
    API_PARAM(CommandArgs, vmid, API_VMID, .optional = true, .doc = "ID of the restored VM."),
    API_PARAM(CommandArgs, verify, API_BOOLEAN, .optional = true,
              .doc = "Only check the archive, and write nothing."),
    API_PARAM(CommandArgs, storage, API_STORAGE, .optional = true,
              .doc = "Storage for all disks; default: the one that each was on."),
    API_PARAM(CommandArgs, pool, API_STRING, .optional = true, .doc = "Add the VM to this pool."),
    API_PARAM(CommandArgs, start, API_BOOLEAN, .optional = true, .def = "0",
              .doc = "Start the VM afterwards."),
    RESTORE_PARAMS(CommandArgs),
    API_PARAM(CommandArgs, keys, API_SPLICE, .splice = &qemu_keys),
    { 0 },
};

static bool
command_prepare(ApiCall *call, const void *data, GError **error)
{
    const CommandArgs *args = data;
    ApiRestore restore = API_RESTORE_OF(args);

    if (args->verify) {
        api_set_task(call, "qmverify", "");
        return true;
    }
    if (args->vmid == 0) {
        return api_blame(error, "vmid", "property is missing: give the VM's ID, or --verify");
    }
    return ops_check_quorum(api_ops(call), error) && api_restore_prepare(call, &restore, error);
}

static JsonNode *
command_run(ApiCall *call, const void *data, GError **error)
{
    const CommandArgs *args = data;
    ApiRestore restore = API_RESTORE_OF(args);
    bool done = args->verify ? vm_restore_verify(api_ops(call), args->archive, args->bwlimit, error)
                             : api_restore_run(call, &restore, error);

    return done ? q_json_node_null() : NULL;
}

const ApiMethod api_qmrestore = {
    .name = "qmrestore",
    .doc = "Restore a VM from a backup archive, or verify an archive. Options of qm set, except "
           "disks, override the archive's configuration.",
    .params = command_params,
    .returns = API_UPID,
    .task = "qmrestore",
    .task_id = "vmid",
    .access = "root",
    .as_root = true,
    .prepare = command_prepare,
    .run = command_run,
};
