#include "api/backup/restore.h"
#include <string.h>
#include "api/backup/backup_priv.h"
#include "api/backup/temporary_id.h"
#include "api/bandwidth.h"
#include "api/files.h"
#include "api/qemu/qemu_priv.h"
#include "backup/host_options.h"
#include "backup/identity.h"
#include "backup/jobs.h"
#include "base/sorted.h"
#include "guest/core/pending.h"
#include "guest/power/restore_task.h"
#include "ops/vm/create.h"
#include "ops/vm/restore_live.h"
#include "storage/core/volume_id.h"
#include "storage/restic/store.h"

enum { REHEARSAL_TRIES = 8 };

#define NO_LIVE_RESTORE "Live restore is not supported: use start to start the VM afterwards."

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
           && (!(restore->start || args->is_live || args->rehearses)
               || require_on_vm(call, args, present, "VM.PowerMgmt", error));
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
           || (qemu_check_key(call, plan->args.vmid, granting_pool(&plan->args, plan->present), key,
                              value, present, error)
               && (overridden
                   || backup_check_host_option(api_cfs(call, NULL), plan->set, plan->args.archive,
                                               plan->section, key, error)));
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

/* ------------------------------------------------------------------ the request */

static bool
is_restic(ApiCall *call, const char *archive)
{
    g_autoptr(StorageSet) set = api_read_storages(call, NULL);
    g_autoptr(VolumeId) id = set != NULL ? volume_id_parse(archive, NULL) : NULL;
    const QSection *section =
        id != NULL ? storage_set_section(set, volume_id_storage(id), NULL) : NULL;

    return section != NULL && restic_is_storage(section);
}

static bool
check_allow_damaged(ApiCall *call, const VmRestore *args, GError **error)
{
    if (args->allows_damage && (args->archive == NULL || !is_restic(call, args->archive))) {
        return api_blame(error, "allow-damaged", "needs a backup on a storage of the type restic");
    }
    return !args->allows_damage || !(args->is_live || args->rehearses)
           || api_blame(error, "allow-damaged",
                        "conflicts with the options live-restore and rehearse");
}

static bool
check_options(ApiCall *call, const ApiRestore *restore, GError **error)
{
    const VmRestore *args = &restore->vm;
    bool needs_restic = args->is_live || args->rehearses;

    if (needs_restic && (args->archive == NULL || !is_restic(call, args->archive))) {
        return args->is_live
                   ? api_blame(error, "live-restore", NO_LIVE_RESTORE)
                   : api_blame(error, "rehearse", "needs a backup on a storage of the type restic");
    }
    if (args->rehearses && (args->is_live || args->force)) {
        return api_blame(error, args->force ? "force" : "live-restore",
                         "conflicts with the option rehearse");
    }
    if (!args->rehearses
        && (args->rehearse_bridge != NULL || api_given(call, "rehearse-timeout"))) {
        return api_blame(error,
                         args->rehearse_bridge != NULL ? "rehearse-bridge" : "rehearse-timeout",
                         "applies only to a rehearsal (option rehearse)");
    }
    return check_allow_damaged(call, args, error);
}

bool
api_restore_check_none(ApiCall *call, const ApiRestore *restore, GError **error)
{
    const VmRestore *args = &restore->vm;

    return check_options(call, restore, error)
           && ((args->storage_map == NULL && args->bridge_map == NULL)
               || api_blame(error, args->storage_map != NULL ? "storage-map" : "bridge-map",
                            "applies only to a restore (option archive)"));
}

/* @restore: (inout): a rehearsal gets its ID. @present: (out) (transfer full) (nullable) */
/* The user has not named a temporary ID, so an error that names it would be withheld. */
static bool
check_temporary_privileges(ApiCall *call, const ApiRestore *restore, GError **error)
{
    return check_vm_privileges(call, restore, NULL, NULL)
           || q_set_error(error, Q_ERROR_DENIED,
                          "Permission check failed: a rehearsal needs VM.Allocate and VM.PowerMgmt "
                          "on a free ID, or on its pool. Pass such an ID as vmid");
}

static bool
check_request(ApiCall *call, ApiRestore *restore, GuestFile **present, GError **error)
{
    if (strcmp(restore->vm.archive, "-") == 0) {
        return api_blame(error, "archive", "only the command qmrestore reads standard input");
    }
    return check_options(call, restore, error)
           && api_backup_check_archive(call, restore->vm.archive, error)
           && (!restore->vm.rehearses
               || api_backup_choose_temporary_id(call, restore->vm.archive, &restore->vm.vmid,
                                                 error))
           && qemu_check_storage(call, restore->vm.storage, error)
           && vm_restore_find_present(api_ops(call), &restore->vm, present, error)
           && (restore->vm.rehearses ? check_temporary_privileges(call, restore, error)
                                     : check_vm_privileges(call, restore, *present, error));
}

static VmRestorePlan *
checked_plan(ApiCall *call, ApiRestore *restore, GError **error)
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
api_restore_prepare(ApiCall *call, const ApiRestore *request, GError **error)
{
    ApiRestore restore = *request;
    g_autoptr(GuestFile) present = NULL;

    api_set_task(call, "qmrestore", NULL);
    /* A stream can be read only once. Opening a large backup would delay the VM's start, and a
     * command prints its task's error as it would this one. */
    if (backup_is_stream_path(restore.vm.archive)
        || (call->is_cli && api_is_root(call) && is_restic(call, restore.vm.archive))
        || ((restore.vm.is_live || restore.vm.rehearses) && api_is_root(call))) {
        return check_request(call, &restore, &present, error);
    }
    g_autoptr(VmRestorePlan) plan = checked_plan(call, &restore, error);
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

/* Another VM can take the ID while the backup is opened. */
static bool
rehearse(ApiCall *call, ApiRestore *restore, VmRestorePlan *plan, GError **error)
{
    for (int tries = 1;; tries++) {
        g_autoptr(GError) cause = NULL;

        if (!api_backup_choose_temporary_id(call, restore->vm.archive, &restore->vm.vmid, error)) {
            return false;
        }
        plan->args.vmid = restore->vm.vmid;
        if (!check_temporary_privileges(call, restore, error) || !check_plan(call, plan, error)) {
            return false;
        }
        if (vm_rehearse(api_ops(call), plan, restore->rehearse_timeout_s, &cause)) {
            return true;
        }
        if (cause->code != Q_ERROR_EXISTS || plan->is_used || tries == REHEARSAL_TRIES) {
            return q_propagate_error(error, &cause);
        }
    }
}

static void
note_other_vm(ApiCall *call, VmRestorePlan *plan)
{
    const char *archive = plan->args.archive;
    g_autoptr(JsonObject) identity =
        qemu_volume_owner(archive) == plan->args.vmid
            ? backup_identity_of_vm(api_cfs(call, NULL), plan->args.vmid)
            : NULL;
    g_autoptr(GError) unreadable = NULL;

    if (backup_may_be_of_other_vm(plan->set, archive, identity, &unreadable)
        && unreadable == NULL) {
        api_log(call, "note: this backup is of another VM that had the ID %u", plan->args.vmid);
        plan->is_other_vm = true;
    }
}

bool
api_restore_run(ApiCall *call, const ApiRestore *request, GError **error)
{
    ApiRestore chosen = *request, *restore = &chosen;
    g_autoptr(VmRestorePlan) plan = checked_plan(call, restore, error);
    int64_t asked = api_given(call, "bwlimit") ? restore->kib_s : -1;

    if (plan == NULL || restore->vm.rehearses) {
        return plan != NULL && rehearse(call, restore, plan, error);
    }
    note_other_vm(call, plan);
    int64_t kib_s = api_bandwidth(call, "restore", plan->storages, asked);
    if (restore->vm.is_live) {
        return vm_restore_live(api_ops(call), plan, kib_s, error);
    }
    if (!vm_restore_run(api_ops(call), plan, kib_s, error)) {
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
    bool start;
    RESTORE_FIELDS;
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

    if (args->verify && (args->live_restore || args->rehearse)) {
        return api_blame(error, "verify", "conflicts with the options live-restore and rehearse");
    }
    if (args->verify) {
        api_set_task(call, "qmverify", "");
        return check_allow_damaged(call, &restore.vm, error);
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
    bool done = args->verify ? vm_restore_verify(api_ops(call), args->archive, args->bwlimit,
                                                 args->allow_damaged, error)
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

/* ------------------------------------------------------------------ after an interruption */

typedef struct {
    uint32_t vmid;
} ContinueArgs;

static const ApiParam continue_params[] = {
    API_PARAM(ContinueArgs, vmid, API_VMID, .doc = "ID of the VM."),
    { 0 },
};

static JsonNode *
continue_run(ApiCall *call, const void *data, GError **error)
{
    const ContinueArgs *args = data;

    return vm_restore_continue(api_ops(call), args->vmid, error) ? q_json_node_null() : NULL;
}

const ApiMethod api_qmrestore_continue = {
    .name = RESTORE_TASK_METHOD,
    .doc = "Continue an interrupted live restore, or remove the VM of an interrupted rehearsal. "
           "The node starts this task by itself.",
    .params = continue_params,
    .returns = API_UPID,
    .task = "qmrestore",
    .task_id = "vmid",
    .access = "root",
    .as_root = true,
    .run = continue_run,
};
