#include "guest/power/restore_task.h"
#include <unistd.h>
#include "guest/qemu/frozen.h"
#include "guest/qemu/process.h"
#include "guest/volume/restore_mount.h"
#include "sys/clock.h"
#include "sys/log.h"
#include "sys/wait.h"
#include "task/task.h"

enum { RETRY_FIRST_MS = 5000, RETRY_MAX_MS = 15 * 60 * 1000, POLL_MS = 100 };

static bool
has_worker(uint32_t vmid)
{
    g_autoptr(QFileLock) lock = live_restore_lock(vmid, 0, NULL);

    return lock == NULL;
}

static char *
start_task(uint32_t vmid, GError **error)
{
    g_autofree char *id = g_strdup_printf("%u", vmid);
    g_autoptr(JsonObject) arguments = q_json_with_string("vmid", id);
    TaskSpec spec = { "qmrestore", id, "root@pam", RESTORE_TASK_METHOD, arguments };

    return task_start(&spec, error);
}

/* ------------------------------------------------------------------ by the node */

/* @wait_ms: (out): the last backoff, or 0 */
static bool
is_due(uint32_t vmid, int64_t *wait_ms)
{
    g_autofree char *path = live_restore_run_path(vmid, "retry");
    g_autofree char *text = q_file_read_or_empty(path);
    char *end;

    *wait_ms = g_ascii_strtoll(text, &end, 10);
    return q_clock_mono_ms() >= g_ascii_strtoll(end, NULL, 10) && !has_worker(vmid);
}

static void
back_off(uint32_t vmid, int64_t last_ms)
{
    int64_t wait_ms = CLAMP(2 * last_ms, RETRY_FIRST_MS, RETRY_MAX_MS);
    g_autofree char *path = live_restore_run_path(vmid, "retry");
    g_autofree char *text = g_strdup_printf("%" G_GINT64_FORMAT " %" G_GINT64_FORMAT, wait_ms,
                                            q_clock_mono_ms() + wait_ms);

    g_file_set_contents_full(path, text, -1, G_FILE_SET_CONTENTS_NONE, 0600, NULL);
}

void
restore_task_reset_backoff(uint32_t vmid)
{
    g_autofree char *path = live_restore_run_path(vmid, "retry");

    unlink(path);
}

bool
restore_tasks_are_due(void)
{
    g_autoptr(GArray) vmids = live_restore_vmids();
    int64_t wait_ms;

    for (guint i = 0; i < vmids->len; i++) {
        if (is_due(g_array_index(vmids, uint32_t, i), &wait_ms)) {
            return true;
        }
    }
    return false;
}

/* The copy is made by the VM's QEMU, so that of a stopped VM waits for its start. */
static bool
needs_task(CfsClient *cfs, uint32_t vmid)
{
    g_autoptr(GuestFile) file = guest_file_read(cfs, NULL, vmid, NULL);
    g_autoptr(LiveRestore) restore = NULL;

    if (file == NULL || guest_is_frozen(vmid)) {
        return false;
    }
    if (live_restore_is_rehearsal(cfs, vmid)) {
        return true;
    }
    return live_restore_find(cfs, file, &restore, NULL) && restore != NULL
           && g_strcmp0(guest_get(guest_config_main(file->config), "lock"), "destroyed") != 0
           && (guest_running(vmid) || live_restore_is_complete(restore));
}

void
restore_tasks_start(CfsClient *cfs)
{
    live_restore_reindex(cfs);
    g_autoptr(GArray) vmids = live_restore_vmids();

    for (guint i = 0; i < vmids->len; i++) {
        uint32_t vmid = g_array_index(vmids, uint32_t, i);
        g_autoptr(GError) error = NULL;
        int64_t wait_ms;

        live_restore_republish(cfs, vmid);
        if (!is_due(vmid, &wait_ms)) {
            continue;
        }
        if (!cfs_quorate(cfs, NULL)) {
            back_off(vmid, 0);
            continue;
        }
        back_off(vmid, wait_ms);
        live_restore_tidy(cfs, vmid);
        g_autofree char *upid = needs_task(cfs, vmid) ? start_task(vmid, &error) : NULL;
        if (error != NULL) {
            q_warn("cannot continue the restore of VM %u: %s", vmid, error->message);
        }
    }
}

/* ------------------------------------------------------------------ for a resume */

static bool
lacks_mount(const LiveRestore *restore)
{
    return !restore_mount_is_attached(restore->vmid) && access(restore->directory, F_OK) == 0
           && !live_restore_is_complete(restore) && guest_running(restore->vmid);
}

/* Every step of that task has a time limit of its own. */
bool
restore_task_remount(const GuestCall *call, GError **error)
{
    g_autoptr(GuestFile) file =
        task_own_upid() != NULL ? guest_file_read(call->cfs, NULL, call->vmid, NULL) : NULL;
    g_autoptr(LiveRestore) restore = NULL;
    g_autofree char *upid = NULL;
    QWait wait = q_wait_begin(Q_WAIT_FOREVER, POLL_MS);

    if (file == NULL || !live_restore_find(call->cfs, file, &restore, NULL) || restore == NULL
        || restore->is_rehearsal) {
        return true;
    }
    restore_task_reset_backoff(call->vmid);
    while (lacks_mount(restore)) {
        if (upid == NULL && !has_worker(call->vmid)) {
            guest_say(call, "mounting the backup '%s' again", restore->backup);
            back_off(call->vmid, 0);
            if ((upid = start_task(call->vmid, error)) == NULL) {
                return false;
            }
        }
        g_autofree char *status = upid != NULL ? task_wait(upid, POLL_MS, NULL) : NULL;
        if (status != NULL && !has_worker(call->vmid) && lacks_mount(restore)) {
            return q_set_error(error, Q_ERROR_IO, "%s", status);
        }
        if (!q_wait_pause(&wait, error)) {
            return false;
        }
    }
    return true;
}
