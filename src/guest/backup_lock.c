#include "guest/backup_lock.h"
#include <inttypes.h>
#include <string.h>
#include <unistd.h>
#include "sys/file.h"
#include "sys/log.h"
#include "sys/paths.h"
#include "sys/process.h"

#define NOTE_DIR Q_STATE_DIR "/backup"

enum { NOTE_MAX_BYTES = 256, UNLOCK_TRIES = 5 };

static char *
note_path(uint32_t vmid)
{
    return g_strdup_printf(NOTE_DIR "/%u", vmid);
}

/* The note is "PID TICKS BOOT", or empty once it is abandoned. */
pid_t
guest_backup_worker(uint32_t vmid)
{
    g_autofree char *path = note_path(vmid);
    g_autofree char *text = q_file_read(path, NOTE_MAX_BYTES, NULL, NULL);
    g_auto(GStrv) words = g_strsplit(text != NULL ? text : "", " ", 3);

    if (g_strv_length(words) != 3) {
        return 0;
    }
    g_autofree char *boot = q_boot_id();
    pid_t pid = (pid_t)g_ascii_strtoll(words[0], NULL, 10);
    return pid > 0 && strcmp(boot, words[2]) == 0
                   && q_process_alive(pid, g_ascii_strtoull(words[1], NULL, 10))
               ? pid
               : 0;
}

bool
guest_backup_is_noted(uint32_t vmid)
{
    g_autofree char *path = note_path(vmid);

    return access(path, F_OK) == 0;
}

bool
guest_backup_is_abandoned(uint32_t vmid)
{
    return guest_backup_worker(vmid) == 0 && guest_backup_is_noted(vmid);
}

GArray *
guest_backup_noted(void)
{
    return q_dir_numbers(NOTE_DIR, "");
}

void
guest_backup_signal_all(int signal_number)
{
    g_autoptr(GArray) vmids = guest_backup_noted();

    for (guint i = 0; i < vmids->len; i++) {
        pid_t worker = guest_backup_worker(g_array_index(vmids, uint32_t, i));

        if (worker != 0) {
            kill(worker, signal_number);
        }
    }
}

/* Truncating needs no free space: the backup may just have filled this file system. */
void
guest_backup_abandon(uint32_t vmid)
{
    g_autofree char *path = note_path(vmid);

    if (truncate(path, 0) != 0) {
        q_debug("VM %u has no backup note", vmid);
    }
}

void
guest_backup_forget(uint32_t vmid)
{
    g_autofree char *path = note_path(vmid);

    unlink(path);
}

bool
guest_backup_lock(CfsClient *cfs, GuestFile *file, GError **error)
{
    g_autofree char *path = note_path(file->vmid), *boot = q_boot_id();
    g_autofree char *note =
        g_strdup_printf("%d %" PRIu64 " %s", getpid(), q_process_start_ticks(getpid()), boot);

    if (!guest_file_check_lock(file, false, error) || !q_file_make_dir(NOTE_DIR, 0700, error)
        || !q_file_write_atomic(path, note, strlen(note), 0600, error)) {
        return false;
    }
    guest_set(guest_config_main(file->config), "lock", "backup");
    g_autofree char *text = guest_config_text(file->config);
    CfsTxn *txn = cfs_txn_new();
    cfs_txn_if_version(txn, file->path, file->version);
    cfs_txn_if_mig(txn, file->vmid, NULL);
    cfs_txn_write(txn, file->path, text);
    return cfs_txn_commit(cfs, txn, NULL, error);
}

/* The note is read after the configuration, and a new backup writes them in the opposite order. So
 * the conditional write never removes the lock of a backup that has begun meanwhile. */
static bool
unlock_once(CfsClient *cfs, uint32_t vmid, bool only_abandoned, bool *removed, GError **error)
{
    g_autoptr(GError) cause = NULL;
    g_autoptr(GuestFile) file = guest_file_read(cfs, NULL, vmid, &cause);

    *removed = false;
    if (file == NULL && cause->code != Q_ERROR_NOT_FOUND) {
        return q_propagate_error(error, &cause);
    }
    if (file == NULL || g_strcmp0(guest_get(guest_config_main(file->config), "lock"), "backup") != 0
        || (only_abandoned && !guest_backup_is_abandoned(vmid))) {
        return true;
    }
    guest_set(guest_config_main(file->config), "lock", NULL);
    *removed = guest_file_write(cfs, file, error);
    return *removed;
}

static bool
unlock(CfsClient *cfs, uint32_t vmid, bool only_abandoned, bool *removed, GError **error)
{
    for (int tries = 1;; tries++) {
        g_autoptr(GError) cause = NULL;

        if (unlock_once(cfs, vmid, only_abandoned, removed, &cause)) {
            return true;
        }
        if (cause->code != Q_ERROR_CONFLICT || tries == UNLOCK_TRIES) {
            return q_propagate_error(error, &cause);
        }
    }
}

bool
guest_backup_unlock(CfsClient *cfs, uint32_t vmid, bool *removed, GError **error)
{
    return unlock(cfs, vmid, false, removed, error);
}

bool
guest_backup_unlock_abandoned(CfsClient *cfs, uint32_t vmid, GError **error)
{
    bool removed;

    if (!guest_backup_is_abandoned(vmid)) {
        return true;
    }
    /* After a power cut, this node's copy of /etc/pve may lack the lock until it has caught up. */
    if (!cfs_quorate(cfs, NULL)) {
        return q_set_error(error, Q_ERROR_NO_QUORUM, "cannot unlock VM %u: no quorum", vmid);
    }
    return unlock(cfs, vmid, true, &removed, error);
}
