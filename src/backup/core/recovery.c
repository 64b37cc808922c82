#include "backup/core/recovery.h"
#include "backup/core/progress.h"
#include "base/numbers.h"
#include "base/property_string.h"

G_GNUC_PRINTF(2, 3)
static void
add_message(GPtrArray *messages, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    g_ptr_array_add(messages, g_strdup_vprintf(format, args));
    va_end(args);
}

/* What would stop only a real recovery does not stop a rehearsal. */
static GPtrArray *
real_problems(const RecoveryPlan *plan)
{
    return plan->rehearses ? plan->warnings : plan->problems;
}

/* ------------------------------------------------------------------ the backups */

static void
vm_free(gpointer data)
{
    RecoveryVm *vm = data;

    g_array_unref(vm->disks);
    g_ptr_array_unref(vm->bridges);
    g_ptr_array_unref(vm->nics);
    g_free(vm);
}

/* Returns: (transfer full): sorted, with repeats */
static GArray *
wanted_vmids(const RecoveryPlan *plan, const GArray *backups)
{
    GArray *vmids = g_array_new(FALSE, FALSE, sizeof(uint32_t));

    if (plan->vmids != NULL) {
        g_array_append_vals(vmids, plan->vmids->data, plan->vmids->len);
    }
    for (guint i = 0; plan->vmids == NULL && i < backups->len; i++) {
        g_array_append_val(vmids, g_array_index(backups, SiteBackup, i).vmid);
    }
    g_array_sort(vmids, q_compare_u32);
    return vmids;
}

/* The VM that had the ID last has the newest backup. @later: (out): how many were ignored */
static const SiteBackup *
newest_backup(const GArray *backups, uint32_t vmid, int64_t before_s, guint *later)
{
    const SiteBackup *newest = NULL;

    *later = 0;
    for (guint i = 0; i < backups->len; i++) {
        const SiteBackup *backup = &g_array_index(backups, SiteBackup, i);

        if (backup->vmid == vmid && backup->time_s > before_s) {
            ++*later;
        } else if (backup->vmid == vmid && (newest == NULL || backup->time_s > newest->time_s)) {
            newest = backup;
        }
    }
    return newest;
}

static void
choose_backup(RecoveryPlan *plan, const GArray *backups, uint32_t vmid)
{
    guint later = 0;
    const SiteBackup *backup = newest_backup(backups, vmid, plan->before_s, &later);

    if (backup == NULL) {
        add_message(plan->vmids != NULL ? plan->problems : plan->warnings, "VM %u has no backup%s",
                    vmid, later > 0 ? " that is dated early enough (option before)" : "");
        return;
    }
    if (later > 0) {
        add_message(plan->notes, "VM %u: ignoring %u %s with a later date (option before)", vmid,
                    later, later == 1 ? "backup" : "backups");
    }
    if (plan->vmids == NULL && backup->destroyed_s >= backup->time_s
        && backup->destroyed_s <= plan->before_s) {
        add_message(plan->notes,
                    "VM %u is skipped: it was destroyed at its site. To recover it, name it with "
                    "--vmid",
                    vmid);
        return;
    }
    RecoveryVm vm = { .vmid = vmid,
                      .backup = backup,
                      .order = -1,
                      .disks = g_array_new(FALSE, FALSE, sizeof(RecoveryDisk)),
                      .bridges = g_ptr_array_new_with_free_func(g_free),
                      .nics =
                          g_ptr_array_new_with_free_func((GDestroyNotify)q_property_string_free) };
    g_ptr_array_add(plan->vms, g_memdup2(&vm, sizeof vm));
}

RecoveryPlan *
recovery_plan_new(const GArray *backups, const GArray *vmids, int64_t before_s, bool rehearses)
{
    RecoveryPlan *plan = g_new(RecoveryPlan, 1);

    *plan = (RecoveryPlan){ .vmids = vmids,
                            .before_s = before_s,
                            .rehearses = rehearses,
                            .vms = g_ptr_array_new_with_free_func(vm_free),
                            .notes = g_ptr_array_new_with_free_func(g_free),
                            .warnings = g_ptr_array_new_with_free_func(g_free),
                            .problems = g_ptr_array_new_with_free_func(g_free) };
    g_autoptr(GArray) wanted = wanted_vmids(plan, backups);
    for (guint i = 0; i < wanted->len; i++) {
        uint32_t vmid = g_array_index(wanted, uint32_t, i);

        if (i == 0 || vmid != g_array_index(wanted, uint32_t, i - 1)) {
            choose_backup(plan, backups, vmid);
        }
    }
    if (plan->vms->len == 0 && plan->problems->len == 0) {
        add_message(plan->problems, "there is no VM to recover");
    }
    return plan;
}

void
recovery_plan_free(RecoveryPlan *plan)
{
    if (plan != NULL) {
        g_ptr_array_unref(plan->vms);
        g_ptr_array_unref(plan->notes);
        g_ptr_array_unref(plan->warnings);
        g_ptr_array_unref(plan->problems);
        g_free(plan);
    }
}

/* ------------------------------------------------------------------ the IDs */

static RecoveryAction
rehearsal_action(RecoveryPlan *plan, const RecoveryVm *vm)
{
    if (vm->starts || plan->vmids != NULL) {
        return RECOVERY_RESTORE;
    }
    add_message(plan->notes, "VM %u is skipped: it was stopped at its site", vm->vmid);
    return RECOVERY_SKIP;
}

void
recovery_judge(RecoveryPlan *plan, RecoveryVm *vm, RecoveryId id)
{
    if (id == RECOVERY_ID_TAKEN) {
        add_message(real_problems(plan),
                    "VM %u cannot be recovered: this cluster has another VM with that ID. Destroy "
                    "that one, or leave the ID out of --vmid and use qmrestore with a free ID",
                    vm->vmid);
    } else if (id == RECOVERY_ID_STALE) {
        add_message(real_problems(plan),
                    "VM %u cannot be recovered: it is here from the recovery of another backup. "
                    "Destroy it, or leave it out of --vmid",
                    vm->vmid);
    }
    vm->action = plan->rehearses                ? rehearsal_action(plan, vm)
                 : id == RECOVERY_ID_FREE       ? RECOVERY_RESTORE
                 : id == RECOVERY_ID_UNFINISHED ? RECOVERY_CONTINUE
                                                : RECOVERY_SKIP;
    if (plan->rehearses) {
        return;
    }
    if (id == RECOVERY_ID_RESTORED || id == RECOVERY_ID_ORIGINAL) {
        add_message(plan->notes, "VM %u is skipped: %s", vm->vmid,
                    id == RECOVERY_ID_RESTORED ? "it is already recovered" : "it still exists");
    } else if (id == RECOVERY_ID_RUNS) {
        add_message(plan->warnings, "VM %u is skipped: it already runs here, from another backup",
                    vm->vmid);
    }
}

/* ------------------------------------------------------------------ the nodes */

/* As at a node's boot, VMs without an order start last. Those that stay stopped follow. */
static gint
compare_start(gconstpointer a, gconstpointer b)
{
    const RecoveryVm *one = *(RecoveryVm *const *)a, *other = *(RecoveryVm *const *)b;

    if (one->starts != other->starts) {
        return one->starts ? -1 : 1;
    }
    if (one->order != other->order) {
        return (uint64_t)one->order < (uint64_t)other->order ? -1 : 1;
    }
    return q_compare_u32(&one->vmid, &other->vmid);
}

/* Returns: (transfer full) (nullable): what @node lacks */
static char *
find_lack(const RecoveryVm *vm, const RecoveryNode *node)
{
    for (guint i = 0; i < vm->disks->len; i++) {
        const char *storage = g_array_index(vm->disks, RecoveryDisk, i).storage;

        if (!g_hash_table_contains(node->space, storage)) {
            return g_strdup_printf("node '%s' has no active storage '%s' for disk images (option "
                                   "target-storage)",
                                   node->name, storage);
        }
    }
    for (guint i = 0; i < vm->bridges->len; i++) {
        if (!g_hash_table_contains(node->bridges, vm->bridges->pdata[i])) {
            return g_strdup_printf("node '%s' has no bridge '%s' (option target-bridge)",
                                   node->name, (char *)vm->bridges->pdata[i]);
        }
    }
    return NULL;
}

static int64_t
bytes_on(const RecoveryVm *vm, const char *storage)
{
    int64_t bytes = 0;

    for (guint i = 0; i < vm->disks->len; i++) {
        const RecoveryDisk *disk = &g_array_index(vm->disks, RecoveryDisk, i);

        bytes += g_str_equal(disk->storage, storage) ? disk->bytes : 0;
    }
    return bytes;
}

static char *
shortage_text(const RecoveryNode *node, const char *what, int64_t left_bytes, int64_t needed_bytes)
{
    g_autofree char *left = backup_size_text((uint64_t)MAX(left_bytes, 0));
    g_autofree char *needed = backup_size_text((uint64_t)needed_bytes);

    return g_strdup_printf("node '%s' would have %s of %s left, and the VM needs %s", node->name,
                           left, what, needed);
}

/* Returns: (transfer full) (nullable): what @node, which lacks nothing, has too little of */
static char *
find_shortage(const RecoveryVm *vm, const RecoveryNode *node)
{
    if (vm->starts && vm->memory_bytes > node->memory_bytes) {
        return shortage_text(node, "memory", node->memory_bytes, vm->memory_bytes);
    }
    for (guint i = 0; i < vm->disks->len; i++) {
        const char *storage = g_array_index(vm->disks, RecoveryDisk, i).storage;
        const int64_t *left_bytes = g_hash_table_lookup(node->space, storage);

        if (bytes_on(vm, storage) > *left_bytes) {
            g_autofree char *what = g_strdup_printf("storage '%s'", storage);

            return shortage_text(node, what, *left_bytes, bytes_on(vm, storage));
        }
    }
    return NULL;
}

static void
occupy(RecoveryVm *vm, RecoveryNode *node)
{
    vm->node = node->name;
    node->memory_bytes -= vm->starts ? vm->memory_bytes : 0;
    for (guint i = 0; i < vm->disks->len; i++) {
        const RecoveryDisk *disk = &g_array_index(vm->disks, RecoveryDisk, i);

        *(int64_t *)g_hash_table_lookup(node->space, disk->storage) -= disk->bytes;
    }
}

static void
place_vm(RecoveryPlan *plan, RecoveryVm *vm, GPtrArray *nodes)
{
    g_autoptr(GString) reasons = g_string_new(NULL);
    const RecoveryNode *suitable = NULL;

    for (guint i = 0; i < nodes->len; i++) {
        RecoveryNode *node = nodes->pdata[i];
        g_autofree char *lack = find_lack(vm, node);
        g_autofree char *shortage = lack == NULL ? find_shortage(vm, node) : NULL;

        if (lack == NULL && shortage == NULL) {
            occupy(vm, node);
            return;
        }
        suitable = suitable == NULL && lack == NULL ? node : suitable;
        g_string_append_printf(reasons, "%s%s", i > 0 ? "; " : "", lack != NULL ? lack : shortage);
    }
    vm->node = suitable != NULL && plan->rehearses ? suitable->name : NULL;
    add_message(suitable != NULL ? real_problems(plan) : plan->problems,
                "VM %u cannot be recovered: %s", vm->vmid, reasons->str);
}

void
recovery_place(RecoveryPlan *plan, GPtrArray *nodes)
{
    for (guint i = plan->vms->len; i > 0; i--) {
        if (((RecoveryVm *)plan->vms->pdata[i - 1])->action == RECOVERY_SKIP) {
            g_ptr_array_remove_index(plan->vms, i - 1);
        }
    }
    g_ptr_array_sort(plan->vms, compare_start);
    for (guint i = 0; i < plan->vms->len; i++) {
        RecoveryVm *vm = plan->vms->pdata[i];

        if (vm->action == RECOVERY_RESTORE) {
            place_vm(plan, vm, nodes);
        }
    }
    if (plan->rehearses && plan->vms->len == 0 && plan->problems->len == 0) {
        add_message(plan->problems, "no VM was running at its site: name one with --vmid");
    }
}
