#include "backup/cancel.h"
#include <string.h>
#include "backup/capture.h"
#include "guest/backup_lock.h"
#include "sys/clock.h"

enum { CANCEL_WAIT_MS = 10000, KILL_WAIT_MS = 2000, LOCK_WAIT_MS = 10000, POLL_US = 20 * 1000 };

static volatile sig_atomic_t cancellation; /* a signal handler has nothing else to write to */

static void
on_signal(int number)
{
    sig_atomic_t cause = number == GUEST_BACKUP_CANCEL_SIGNAL     ? BACKUP_CANCELLED_VM
                         : number == GUEST_BACKUP_SHUTDOWN_SIGNAL ? BACKUP_CANCELLED_SHUTDOWN
                                                                  : BACKUP_CANCELLED_TASK;

    if (cancellation <= BACKUP_CANCELLED_VM) {
        cancellation = cause;
    }
}

void
backup_catch_signals(void)
{
    static const int numbers[] = { SIGTERM, SIGINT, GUEST_BACKUP_CANCEL_SIGNAL,
                                   GUEST_BACKUP_SHUTDOWN_SIGNAL };
    struct sigaction action = { .sa_handler = on_signal, .sa_flags = SA_RESTART };

    sigfillset(&action.sa_mask);
    for (size_t i = 0; i < G_N_ELEMENTS(numbers); i++) {
        sigaction(numbers[i], &action, NULL);
    }
}

BackupCancellation
backup_cancellation(void)
{
    return (BackupCancellation)cancellation;
}

void
backup_forget_vm_cancellation(void)
{
    sig_atomic_t expected = BACKUP_CANCELLED_VM;

    __atomic_compare_exchange_n(&cancellation, &expected, BACKUP_NOT_CANCELLED, false,
                                __ATOMIC_SEQ_CST, __ATOMIC_SEQ_CST);
}

bool
backup_check_cancelled(GError **error)
{
    static const char *const causes[] = {
        [BACKUP_CANCELLED_VM] = "cancelled: HA stops or migrates the VM",
        [BACKUP_CANCELLED_SHUTDOWN] = "cancelled: the node is shutting down",
        [BACKUP_CANCELLED_TASK] = "interrupted by signal",
    };
    BackupCancellation cause = backup_cancellation();

    return cause == BACKUP_NOT_CANCELLED || q_set_error(error, Q_ERROR_BUSY, "%s", causes[cause]);
}

const char *
backup_ha_needs(CfsClient *cfs, uint32_t vmid)
{
    g_autofree char *text = cfs_read(cfs, "ha/manager_status", NULL, NULL, NULL);
    g_autofree char *sid = g_strdup_printf("vm:%u", vmid);
    g_autoptr(HaStatus) status =
        text != NULL && strstr(text, sid) != NULL ? ha_status_parse(text, NULL) : NULL;
    const HaService *service = status != NULL ? ha_status_service(status, sid) : NULL;

    if (service == NULL || status->disarm_mode != NULL) {
        return NULL;
    }
    switch (service->state) {
    case HA_STATE_STARTED:
    case HA_STATE_REQUEST_START:
        return guest_running(vmid) ? NULL : "start";
    case HA_STATE_STOPPED:
    case HA_STATE_REQUEST_STOP:
        return guest_running(vmid) ? "stop" : NULL;
    case HA_STATE_MIGRATE:
    case HA_STATE_RELOCATE:
    case HA_STATE_REQUEST_START_BALANCE:
        return "migrate";
    default:
        return NULL;
    }
}

/* The lock is removed even if QEMU does not respond: it would keep the VM from being stopped. */
bool
backup_clean_up(CfsClient *cfs, uint32_t vmid, GError **error)
{
    if (!guest_backup_is_abandoned(vmid)) {
        return true;
    }
    bool released = backup_capture_release(cfs, vmid, error);
    if (!guest_backup_unlock_abandoned(cfs, vmid, released ? error : NULL) || !released) {
        return false;
    }
    guest_backup_forget(vmid);
    return true;
}

static void
signal_worker(uint32_t vmid, int number, int wait_ms)
{
    int64_t deadline_ms = q_clock_mono_ms() + wait_ms;
    pid_t worker = guest_backup_worker(vmid);

    if (worker == 0) {
        return;
    }
    kill(worker, number);
    while (guest_backup_worker(vmid) == worker && q_clock_mono_ms() < deadline_ms) {
        g_usleep(POLL_US);
    }
}

bool
backup_cancel(CfsClient *cfs, uint32_t vmid, GError **error)
{
    signal_worker(vmid, GUEST_BACKUP_CANCEL_SIGNAL, CANCEL_WAIT_MS);
    signal_worker(vmid, SIGKILL, KILL_WAIT_MS);
    if (!guest_backup_is_abandoned(vmid)) {
        return true;
    }
    g_autoptr(QFileLock) lock = guest_lock_file(vmid, LOCK_WAIT_MS, NULL, NULL, error);
    return lock != NULL && backup_clean_up(cfs, vmid, error);
}
