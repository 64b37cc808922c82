#include "guest/config/sync.h"
#include <errno.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>
#include "cfs/client/queries.h"
#include "cfs/client/read_optional.h"
#include "guest/qemu/process.h"
#include "sys/clock.h"
#include "sys/fd.h"
#include "sys/file_shared.h"
#include "sys/wait.h"

enum { LOCK_MS = 5000, LEAVE_MS = 30000, POLL_MS = 10, REASON_MAX_BYTES = 256 };

char *
guest_sync_path(uint32_t vmid, const char *suffix)
{
    return g_strdup_printf(GUEST_SYNC_DIR "/%u%s", vmid, suffix);
}

bool
guest_sync_is_mirrored(uint32_t vmid)
{
    g_autofree char *path = guest_sync_path(vmid, GUEST_SYNC_MIRRORED);

    return access(path, F_OK) == 0;
}

/* A session creates its marker under the exclusive lock, so none appears after the check here. */
QFileLock *
guest_sync_suspend(uint32_t vmid, const char *operation, GError **error)
{
    g_autofree char *path = guest_sync_path(vmid, ".suspend");
    QWait wait = q_wait_begin(LEAVE_MS, POLL_MS);

    if (!q_file_make_dir(GUEST_SYNC_DIR, 0700, error)) {
        return NULL;
    }
    if (guest_sync_is_mirrored(vmid)) {
        g_autofree char *note = guest_sync_path(vmid, ".operation");
        g_file_set_contents_full(note, operation, -1, G_FILE_SET_CONTENTS_NONE, 0600, NULL);
    }
    g_autoptr(QFileLock) lock = q_file_lock_shared(path, LOCK_MS, error);
    while (lock != NULL && guest_sync_is_mirrored(vmid) && guest_running(vmid)) {
        if (!q_wait_pause(&wait, NULL)) {
            q_set_error(error, Q_ERROR_TIMEOUT,
                        "VM %u cannot leave synchronous replication for %s: check the quorum, and "
                        "that quorate-schedd is running",
                        vmid, operation);
            return NULL;
        }
    }
    return g_steal_pointer(&lock);
}

QFileLock *
guest_sync_lock(uint32_t vmid, char **reason)
{
    g_autofree char *path = guest_sync_path(vmid, ".suspend");
    QFileLock *lock = q_file_lock(path, 0, NULL);

    if (lock == NULL && reason != NULL) {
        g_autofree char *note = guest_sync_path(vmid, ".operation");
        g_autofree char *operation = q_file_read(note, REASON_MAX_BYTES, NULL, NULL);

        unlink(note);
        *reason =
            g_strconcat("suspended for ", operation != NULL ? operation : "an operation", NULL);
    }
    return lock;
}

/* One packet each way. The answer is "ok", or the reason of a failure. */
bool
guest_sync_ask(uint32_t vmid, JsonObject *request, int timeout_ms, GError **error)
{
    g_autofree char *path = guest_sync_path(vmid, GUEST_SYNC_CONTROL);
    g_autofree char *text = q_json_object_text(request, Q_JSON_COMPACT);
    g_autofree char *answer = g_malloc0(GUEST_SYNC_MESSAGE_BYTES + 1);
    int fd = q_unix_connect(path, SOCK_SEQPACKET), ready = -1;

    json_object_unref(request);
    if (fd < 0) {
        return q_set_error(error, Q_ERROR_UNREACHABLE, "the replica is not in sync");
    }
    if (send(fd, text, strlen(text), MSG_NOSIGNAL) > 0) {
        while ((ready = poll(&(struct pollfd){ fd, POLLIN }, 1, timeout_ms)) < 0
               && errno == EINTR) {
        }
    }
    bool answered = ready > 0 && recv(fd, answer, GUEST_SYNC_MESSAGE_BYTES, 0) > 0;
    close(fd);
    if (!answered) {
        return q_set_error(error, ready > 0 ? Q_ERROR_UNREACHABLE : Q_ERROR_TIMEOUT,
                           ready > 0 ? "synchronous replication has ended"
                                     : "the target does not respond");
    }
    return strcmp(answer, "ok") == 0 || q_set_error(error, Q_ERROR_IO, "%s", answer);
}

bool
guest_sync_snapshot(CfsClient *cfs, uint32_t vmid, const char *name)
{
    if (!guest_sync_is_mirrored(vmid)
        || guest_sync_ask(vmid, q_json_with_string("snapshot", name), GUEST_SYNC_PAUSED_MS, NULL)) {
        return true;
    }
    /* A session that is still copying notices the snapshot later. */
    g_autoptr(SyncRecord) record = guest_sync_read(cfs, vmid, NULL, NULL);
    return record != NULL && !record->in_sync;
}

void
guest_sync_attach(const GuestCall *call, bool incoming, QFileLock **expected)
{
    g_autoptr(GError) error = NULL;

    if (!call->protect->attach(call, incoming, &error)) {
        guest_say(call, "the VM's first writes are not replicated synchronously: %s",
                  error->message);
    }
    g_clear_pointer(expected, q_file_unlock);
}

SyncRecord *
guest_sync_read(CfsClient *cfs, uint32_t vmid, uint64_t *version, GError **error)
{
    g_autofree char *path = sync_record_path(vmid);
    g_autofree char *text = NULL;

    return cfs_read_optional(cfs, path, &text, version, error) ? sync_record_parse(text) : NULL;
}

/* A record that is not in sync is written too: its new version fails an update that was about to
 * declare it in sync. */
bool
guest_sync_end_in(CfsTxn *txn, CfsClient *cfs, uint32_t vmid, const char *reason, GError **error)
{
    uint64_t version = CFS_ABSENT;
    g_autoptr(SyncRecord) record = guest_sync_read(cfs, vmid, &version, error);
    g_autofree char *path = sync_record_path(vmid);

    if (record != NULL && version == CFS_ABSENT) {
        cfs_txn_if_version(txn, path, CFS_ABSENT);
    } else if (record != NULL) {
        sync_record_end(record, reason, q_clock_wall_s());
        g_autofree char *text = sync_record_text(record);
        cfs_txn_write(txn, path, text);
    }
    return record != NULL;
}
