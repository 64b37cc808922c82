#include "guest/node/lun_watch.h"
#include "guest/effects.h"
#include "guest/operation/operation.h"
#include "guest/power/lifecycle.h"
#include "guest/qemu/frozen.h"
#include "guest/qemu/process.h"
#include "guest/qemu/qmp.h"
#include "guest/volume/luns.h"
#include "storage/lun_fault.h"
#include "storage/san_device.h"
#include "sys/log.h"
#include "sys/wait.h"

enum { CANCEL_MS = 5000, POLL_MS = 100, CHECKS_MAX = 64, RESULT_WAIT_MS = 3000 };

/* Each VM has its own thread, so that a target that hangs delays no VM on another. */
static struct {
    GMutex lock, scan_lock;
    GHashTable *busy;   /* set of VMIDs */
    GHashTable *faults; /* VMID -> the result of its last check (nullable) */
} checks;

typedef struct {
    char *program;
    uint32_t vmid;
} Check;

/* A VM cannot be paused during a migration. */
static void
cancel_migration(uint32_t vmid)
{
    pid_t worker = operation_worker(vmid, OPERATION_MIGRATE);
    QWait wait = q_wait_begin(CANCEL_MS, POLL_MS);

    if (worker != 0 && kill(worker, SIGTERM) == 0) {
        q_warn("cancelling the migration of VM %u, whose LUN is another disk now", vmid);
        while (operation_worker(vmid, OPERATION_MIGRATE) == worker && q_wait_pause(&wait, NULL)) {
        }
    }
}

static bool
pause_if_running(const GuestCall *call, GError **error)
{
    cancel_migration(call->vmid);
    g_autofree char *status = guest_qmp_status(call->vmid, error);

    if (g_strcmp0(status, "running") != 0) {
        return status != NULL;
    }
    if (!guest_pause(call, error)) {
        return false;
    }
    lun_fault_note_pause(call->vmid, true);
    return true;
}

/* Returns: (transfer full) (nullable): the fault of a LUN for which QEMU is the initiator */
static char *
follow_direct_luns(const GuestCall *call)
{
    g_autoptr(GError) error = NULL;

    guest_luns_compare(call, NULL);
    char *reason = lun_fault_read(call->vmid);
    if ((reason == NULL && !lun_fault_has_paused(call->vmid)) || guest_is_frozen(call->vmid)) {
        return reason;
    }
    if (reason == NULL) {
        guest_resume(call, NULL); /* its LUN may still be missing */
    } else if (!pause_if_running(call, &error)) {
        q_warn("cannot pause VM %u, whose LUN is another disk now: %s", call->vmid, error->message);
    }
    return reason;
}

/* Returns: (transfer full) (nullable): the fault of a device of the kernel */
static char *
follow_devices(uint32_t vmid)
{
    g_auto(SanDevices) devices = { 0 };
    GuestProcess process;

    if (guest_process(vmid, &process)) {
        san_devices_verify(process.pid, &devices);
    }
    if (devices.has_luns) {
        lun_fault_note_possible(vmid);
    }
    if (devices.needs_scan && g_mutex_trylock(&checks.scan_lock)) {
        san_scan();
        g_mutex_unlock(&checks.scan_lock);
    }
    return devices.gone != NULL ? guest_luns_explain_gone(devices.gone) : NULL;
}

/* @fault: (transfer full) (nullable) */
static void
end_check(uint32_t vmid, char *fault)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&checks.lock);

    g_hash_table_insert(checks.faults, GUINT_TO_POINTER(vmid), fault);
    g_hash_table_remove(checks.busy, GUINT_TO_POINTER(vmid));
}

static gpointer
run_check(gpointer data)
{
    g_autofree Check *check = data;
    g_autofree char *program = check->program;
    g_autofree char *of_device = follow_devices(check->vmid);
    g_autoptr(CfsClient) cfs = cfs_client_connect(program, NULL);
    GuestCall call = { .cfs = cfs,
                       .vmid = check->vmid,
                       .skiplock = true,
                       .undo = &guest_effects,
                       .say = guest_say_nothing };
    char *fault = cfs != NULL ? follow_direct_luns(&call) : lun_fault_read(check->vmid);

    end_check(check->vmid, fault != NULL ? fault : g_steal_pointer(&of_device));
    return NULL;
}

static guint
count_busy(void)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&checks.lock);

    return g_hash_table_size(checks.busy);
}

/* Returns: false if the VM's last check has not ended */
static bool
begin_check(uint32_t vmid)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&checks.lock);

    return g_hash_table_add(checks.busy, GUINT_TO_POINTER(vmid));
}

static void
start_check(const char *program, uint32_t vmid)
{
    if (!begin_check(vmid)) {
        return;
    }
    if (!lun_fault_is_possible(vmid)) {
        end_check(vmid, follow_devices(vmid)); /* an older release may have started it */
        return;
    }
    while (count_busy() > CHECKS_MAX) {
        g_usleep(POLL_MS * 1000UL);
    }
    Check *check = g_new(Check, 1);
    *check = (Check){ g_strdup(program), vmid };
    g_thread_unref(g_thread_new("lun", run_check, check));
}

static gboolean
take_fault(gpointer vmid, gpointer fault, gpointer faults)
{
    if (fault == NULL || !guest_running(GPOINTER_TO_UINT(vmid))) {
        return TRUE;
    }
    g_autofree char *name = g_strdup_printf("%u", GPOINTER_TO_UINT(vmid));
    json_object_set_string_member(faults, name, fault);
    return FALSE;
}

JsonObject *
guest_lun_round(const char *program)
{
    g_autoptr(GArray) vmids = guest_list_running();
    JsonObject *faults = json_object_new();

    if (checks.busy == NULL) {
        checks.busy = g_hash_table_new(NULL, NULL);
        checks.faults = g_hash_table_new_full(NULL, NULL, NULL, g_free);
    }
    for (guint i = 0; i < vmids->len; i++) {
        start_check(program, g_array_index(vmids, uint32_t, i));
    }
    QWait wait = q_wait_begin(RESULT_WAIT_MS, POLL_MS);
    while (count_busy() > 0 && q_wait_pause(&wait, NULL)) {
    }
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&checks.lock);
    g_hash_table_foreach_remove(checks.faults, take_fault, faults);
    return faults;
}
