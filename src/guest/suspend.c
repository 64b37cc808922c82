#include "guest/changes.h"
#include "guest/hold.h"
#include "guest/release.h"
#include "guest/state.h"
#include "guest/sync.h"
#include "guest/unfinished.h"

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
    /* The note first: without it nothing would remove the lock if this task were killed. */
    guest_still_begin(call);
    if (!guest_file_write(call->cfs, file, error)) {
        guest_still_end(call);
        guest_free_volume(set, call->cfs, call->vmid, volume, NULL);
        return NULL;
    }
    return g_steal_pointer(&volume);
}

/* On record: suspended for good (@volume NULL), or as if nothing had been. */
static bool
settle(const GuestCall *call, bool suspended, GError **error)
{
    static const char *const keys[] = { "lock", "vmstate", "runningmachine", "runningcpu",
                                        "running-nets-host-mtu" };
    g_autoptr(GuestFile) file = guest_file_read(call->cfs, NULL, call->vmid, error);

    if (file == NULL) {
        return false;
    }
    GuestSection *main = guest_config_main(file->config);
    for (size_t i = 0; !suspended && i < G_N_ELEMENTS(keys); i++) {
        guest_set(main, keys[i], NULL);
    }
    if (suspended) {
        guest_set(main, "lock", "suspended");
    }
    return guest_file_write(call->cfs, file, error);
}

static void
run_on(const GuestCall *call, StorageSet *set, const char *volume)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(Qmp) qmp = NULL;

    /* First the file: a guest that runs on must never be started from what was saved. */
    if (!settle(call, false, &error)) {
        guest_say(call, "WARN: the VM stays paused and locked: %s; qm unlock %u, qm resume %u",
                  error->message, call->vmid, call->vmid);
        return;
    }
    qmp = qmp_connect(call->vmid, QMP_CONNECT_MS, &error);
    if (qmp == NULL || !qmp_let_run(qmp, &error)) {
        guest_say(call, "WARN: cannot resume the VM: %s", error->message);
    } else {
        guest_still_end(call);
    }
    guest_free_volume(set, call->cfs, call->vmid, volume, NULL);
}

static bool
save_state(const GuestCall *call, const char *path, GError **error)
{
    g_autoptr(GuestHold) hold = guest_hold_beside(call, error);

    return hold != NULL && guest_state_save(call, path, NULL, NULL, error);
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
    if (qmp != NULL) {
        qmp_do(qmp, "quit", NULL, SUSPEND_QUIT_MS, NULL);
    }
    if (guest_process(call->vmid, &process)) {
        guest_process_wait(&process, SUSPEND_QUIT_MS);
    }
    guest_still_end(call);
    return guest_finish(call, error);
}

bool
guest_suspend_settle(const GuestCall *call, const GuestFile *file, GError **error)
{
    const GuestSection *main = guest_config_main(file->config);
    const char *lock = guest_get(main, "lock"), *volume = guest_get(main, "vmstate");
    g_autoptr(StorageSet) set = NULL;

    if (g_strcmp0(lock, "suspended") == 0) {
        return end(call, error); /* its state is complete: it must not run on */
    }
    set = storage_set_read(call->cfs, error);
    if (set != NULL && volume != NULL) {
        run_on(call, set, volume);
    }
    return set != NULL;
}

bool
guest_suspend(const GuestCall *call, const char *storage, GError **error)
{
    g_autoptr(QFileLock) lock = NULL;
    g_autoptr(GuestFile) file = guest_read_locked(call, &lock, error);
    g_autoptr(QFileLock) unmirrored = file != NULL && check(call, file, error)
                                          ? guest_sync_suspend(call->vmid, "hibernation", error)
                                          : NULL;
    g_autoptr(StorageSet) set = unmirrored != NULL && guest_copies_settle(call, file, error)
                                    ? storage_set_read(call->cfs, error)
                                    : NULL;
    g_autofree char *volume = set != NULL ? begin(call, set, file, storage, error) : NULL;
    g_autoptr(GError) failed = NULL;
    g_autofree char *path =
        volume != NULL ? storage_path(set, volume, NULL, NULL, NULL, &failed) : NULL;

    if (volume == NULL) {
        return false;
    }
    guest_reboot_end(call->vmid);
    guest_say(call, "saving the VM's memory to '%s'", volume);
    if (path == NULL || !save_state(call, path, &failed)) {
        run_on(call, set, volume);
        return q_propagate_error(error, &failed);
    }
    if (!settle(call, true, &failed)) {
        if (!g_error_matches(failed, Q_ERROR, Q_ERROR_UNKNOWN)) {
            run_on(call, set, volume);
            return q_propagate_error(error, &failed);
        }
        /* It may be on record as suspended: then it must not run on. The state is complete. */
        guest_say(call, "WARN: %s; if the VM stays locked as 'suspending', qm unlock %u boots it",
                  failed->message, call->vmid);
    }
    return end(call, error);
}
