#include "guest/core/snapshot.h"
#include "guest/operation/hold.h"
#include "guest/operation/operation.h"
#include "guest/power/state.h"
#include "guest/qemu/changes.h"
#include "guest/qemu/kill_mark.h"

/*
 * Suspend to disk. While memory is written the file says `lock: suspending`; `suspended` is
 * committed with the guest standing still, before its QEMU ends: a saved state is never older than
 * the disks.
 */

#define SUSPEND_QUIT_MS 5000

static bool
check(const GuestCall *call, const GuestFile *file, GError **error)
{
    g_auto(GuestHa) ha = { 0 };

    if (!guest_file_check_lock(file, call->skiplock, error)
        || !guest_check_recorded(call->cfs, call->vmid, error)
        || !guest_ha_read(call->cfs, call->vmid, &ha, error)) {
        return false;
    }
    if (ha.managed) {
        return q_set_error(error, Q_ERROR_UNSUPPORTED,
                           "VM %u is kept running by HA: it cannot be suspended to disk",
                           call->vmid);
    }
    return true;
}

static char *
state_name(void)
{
    g_autoptr(GDateTime) now = g_date_time_new_now_local();

    return g_date_time_format(now, "state-suspend-%Y-%m-%d");
}

/* `suspending`, and with what the guest runs. Returns: (transfer full): the state's volume */
static char *
begin(const GuestCall *call, StorageSet *set, GuestFile *file, const char *storage, GError **error)
{
    GuestSection *main = guest_config_main(file->config);
    g_autofree char *name = state_name();
    g_autofree char *volume = guest_state_describe(call, main, main, error)
                                  ? guest_state_alloc(call, set, main, storage, name, error)
                                  : NULL;

    if (volume == NULL) {
        return NULL;
    }
    guest_set(main, "lock", "suspending");
    guest_set(main, "vmstate", volume);
    OperationUpdate update = { .begun = &(Effect){ EFFECT_LOCKED, .subject = "suspending" } };
    return operation_write(call, file, update, error) ? g_steal_pointer(&volume) : NULL;
}

/* Ends `suspending`: for good, or as if it had never begun. */
static bool
commit(const GuestCall *call, GuestFile *file, bool suspended, GError **error)
{
    GuestSection *main = guest_config_main(file->config);
    g_autoptr(GPtrArray) freed = g_ptr_array_new_with_free_func(g_free);

    guest_set(main, "lock", suspended ? "suspended" : NULL);
    if (!suspended) {
        guest_forget_state(main, freed);
    }
    return operation_write(call, file, (OperationUpdate){ freed }, error);
}

static bool
save_state(const GuestCall *call, const char *path, GError **error)
{
    g_autoptr(GuestHold) hold = guest_hold_beside(call, error);

    return hold != NULL && guest_state_save(call, path, NULL, NULL, NULL, error);
}

static bool
end(const GuestCall *call, GError **error)
{
    GuestProcess process;
    g_autoptr(Qmp) qmp = qmp_connect(call->vmid, QMP_CONNECT_MS, NULL);

    if (qmp != NULL && guest_changes_are_wanted(call->vmid)
        && guest_process(call->vmid, &process)) {
        guest_changes_keep(qmp, call->vmid, &process, SUSPEND_QUIT_MS);
    }
    guest_start_unmark(call->vmid);
    if (qmp != NULL) {
        qmp_do(qmp, "quit", NULL, SUSPEND_QUIT_MS, NULL);
    }
    if (guest_process(call->vmid, &process)) {
        guest_process_wait(&process, SUSPEND_QUIT_MS);
    }
    return guest_finish(call, error);
}

/* A VM that continues must never be started from what was saved, and the other way round. */
bool
guest_suspend_settle(const GuestCall *call, GError **error)
{
    g_autoptr(GuestFile) file = guest_file_read(call->cfs, NULL, call->vmid, error);
    const char *lock = file != NULL ? guest_get(guest_config_main(file->config), "lock") : NULL;

    if (g_strcmp0(lock, "suspended") == 0) {
        return end(call, error);
    }
    return file != NULL && (g_strcmp0(lock, "suspending") != 0 || commit(call, file, false, error));
}

bool
guest_suspend(const GuestCall *call, const char *storage, GError **error)
{
    g_autoptr(Operation) operation = NULL;
    g_autoptr(GuestFile) file = operation_begin_read(call, OPERATION_HIBERNATE, &operation, error);
    g_autoptr(StorageSet) set =
        file != NULL && check(call, file, error) ? storage_set_read(call->cfs, error) : NULL;
    g_autofree char *volume =
        set != NULL && operation_record_run_state(call->vmid, EFFECT_STREAMED, error)
            ? begin(call, set, file, storage, error)
            : NULL;
    g_autofree char *path =
        volume != NULL ? storage_path(set, volume, NULL, NULL, NULL, error) : NULL;

    if (path == NULL) {
        return false;
    }
    operation_cancel_reboot(call->vmid);
    guest_say(call, "saving the VM's memory to '%s'", volume);
    g_autoptr(GuestFile) saved =
        save_state(call, path, error) ? guest_file_read(call->cfs, NULL, call->vmid, error) : NULL;
    return saved != NULL && commit(call, saved, true, error) && end(call, error);
}
