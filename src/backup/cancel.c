#include "backup/cancel.h"
#include <string.h>
#include "guest/effects.h"
#include "guest/operation/operation.h"
#include "guest/power/lifecycle_priv.h"
#include "ha/core/placement/planned_move.h"
#include "sys/clock.h"

enum { CANCEL_WAIT_MS = 10000, KILL_WAIT_MS = 2000, POLL_US = 20 * 1000 };

static volatile sig_atomic_t cancellation; /* a signal handler has nothing else to write to */

static void
on_signal(int number)
{
    sig_atomic_t cause = number == OPERATION_CANCEL_SIGNAL     ? BACKUP_CANCELLED_VM
                         : number == OPERATION_SHUTDOWN_SIGNAL ? BACKUP_CANCELLED_SHUTDOWN
                                                               : BACKUP_CANCELLED_TASK;

    if (cancellation <= BACKUP_CANCELLED_VM) {
        cancellation = cause;
    }
}

void
backup_catch_signals(void)
{
    static const int numbers[] = { SIGTERM, SIGINT, OPERATION_CANCEL_SIGNAL,
                                   OPERATION_SHUTDOWN_SIGNAL };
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

/* Returns: (nullable): borrowed from *@status */
static const HaService *
read_service(CfsClient *cfs, uint32_t vmid, HaStatus **status)
{
    g_autofree char *text = cfs_read(cfs, "ha/manager_status", NULL, NULL, NULL);
    g_autofree char *sid = g_strdup_printf("vm:%u", vmid);

    *status = text != NULL && strstr(text, sid) != NULL ? ha_status_parse(text, NULL) : NULL;
    return *status != NULL ? ha_status_service(*status, sid) : NULL;
}

bool
backup_ha_yields(CfsClient *cfs, uint32_t vmid)
{
    g_autoptr(HaStatus) status = NULL;
    const HaService *service = read_service(cfs, vmid, &status);

    return service != NULL && g_strcmp0(service->options, HA_MOVE_OPTIONAL) == 0;
}

const char *
backup_ha_needs(CfsClient *cfs, uint32_t vmid)
{
    g_autoptr(HaStatus) status = NULL;
    const HaService *service = read_service(cfs, vmid, &status);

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

static void
signal_worker(uint32_t vmid, int number, int wait_ms)
{
    int64_t deadline_ms = q_clock_mono_ms() + wait_ms;
    pid_t worker = operation_worker(vmid, OPERATION_BACKUP);

    if (worker == 0) {
        return;
    }
    kill(worker, number);
    while (operation_worker(vmid, OPERATION_BACKUP) == worker && q_clock_mono_ms() < deadline_ms) {
        g_usleep(POLL_US);
    }
}

bool
backup_cancel(CfsClient *cfs, uint32_t vmid, GError **error)
{
    signal_worker(vmid, OPERATION_CANCEL_SIGNAL, CANCEL_WAIT_MS);
    signal_worker(vmid, SIGKILL, KILL_WAIT_MS);
    GuestCall call = { .cfs = cfs, .vmid = vmid, .undo = &guest_effects, .say = guest_say_nothing };
    g_autoptr(Operation) cleanup = operation_begin(&call, OPERATION_CLEANUP, error);
    return cleanup != NULL;
}
