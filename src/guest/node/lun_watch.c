#include "guest/node/lun_watch.h"
#include "guest/effects.h"
#include "guest/operation/operation.h"
#include "guest/power/lifecycle.h"
#include "guest/qemu/frozen.h"
#include "guest/qemu/lun_fault.h"
#include "guest/qemu/process.h"
#include "guest/qemu/qmp.h"
#include "guest/volume/luns.h"
#include "storage/san_device.h"
#include "sys/log.h"
#include "sys/wait.h"

enum { CANCEL_MS = 5000, POLL_MS = 100 };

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
    lun_fault_note_pause(call->vmid, true);
    return guest_pause(call, error);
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

JsonObject *
guest_lun_round(CfsClient *cfs)
{
    g_autoptr(GArray) vmids = guest_list_running();
    JsonObject *faults = json_object_new();
    bool needs_scan = false;

    for (guint i = 0; i < vmids->len; i++) {
        GuestCall call = { .cfs = cfs,
                           .vmid = g_array_index(vmids, uint32_t, i),
                           .skiplock = true,
                           .undo = &guest_effects,
                           .say = guest_say_nothing };
        g_autofree char *name = g_strdup_printf("%u", call.vmid);
        g_autofree char *reason = follow_direct_luns(&call);
        g_auto(SanDevices) devices = { 0 };
        GuestProcess process;

        if (guest_process(call.vmid, &process)) {
            san_devices_verify(process.pid, &devices);
        }
        if (reason == NULL && devices.gone != NULL) {
            reason = guest_luns_explain_gone(devices.gone);
        }
        if (devices.has_luns) {
            lun_fault_note_possible(call.vmid);
        }
        needs_scan |= devices.needs_scan;
        q_json_set_optional(faults, name, reason);
    }
    if (needs_scan) {
        san_scan();
    }
    return faults;
}
