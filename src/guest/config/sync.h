#pragma once
#include "guest/config/call.h"
#include "replication/core/sync.h"
#include "sys/file.h"
#include "sys/paths.h"

/*
 * What operations on a VM must know of synchronous replication (replication/sync/sync_session.h).
 * Its mirrors in QEMU block resizes, qcow2 snapshots and other block jobs, and its record is true
 * only while all writes pass through them.
 */

#define GUEST_SYNC_DIR Q_RUN_DIR "/sync"
#define GUEST_SYNC_MIRRORED                                                                        \
    ".mirrored" /* VMID.mirrored: QEMU may have mirrors; has the start ID                          \
                 */

/** guest_sync_suspend: waits until the VM has left sync, and keeps it so until the result is
 *  unlocked. Call it without a connection to the monitor. @operation: "a snapshot" */
QFileLock *guest_sync_suspend(uint32_t vmid, const char *operation, GError **error);

/** guest_sync_lock: the session's side of that. Returns: NULL while an operation needs the disks;
 *  @reason: (out) (optional) (transfer full) names it */
QFileLock *guest_sync_lock(uint32_t vmid, char **reason);

/**
 * guest_sync_ask: sends @request (transfer full) to the VM's session, which listens while it is in
 * sync, or waits for a start. Call it without a connection to the monitor.
 *
 * Errors: Q_ERROR_UNREACHABLE: no session listens
 */
bool guest_sync_ask(uint32_t vmid, JsonObject *request, int timeout_ms, GError **error);

/** guest_sync_snapshot: the replica takes the snapshot @name too. While the VM is paused for it.
 *  Returns: false if the VM has to leave sync instead */
bool guest_sync_snapshot(CfsClient *cfs, uint32_t vmid, const char *name);

/* For a start and an incoming migration. After a failure the VM runs out of sync. */
typedef struct GuestProtect {
    /** catch_up: before a start's run record: waits a little for the job of a stopped VM that a
     * task has just used */
    void (*catch_up)(const GuestCall *call);
    /** expect: early, so that the session is ready in time. Returns: (transfer full) (nullable):
     *  to be held until attach() has returned */
    QFileLock *(*expect)(const GuestCall *call, bool incoming);
    /** attach: before `cont`, and without a connection to the monitor */
    bool (*attach)(const GuestCall *call, bool incoming, GError **error);
} GuestProtect;

/** guest_sync_attach: calls attach(), says its failure, and unlocks @expected (inout). */
void guest_sync_attach(const GuestCall *call, bool incoming, QFileLock **expected);

#define GUEST_SYNC_CONTROL ".control"
enum {
    GUEST_SYNC_MESSAGE_BYTES = 64 * 1024,
    GUEST_SYNC_PAUSED_MS = 10000, /* for an answer that a paused VM waits for */
    GUEST_SYNC_ANSWER_MS = 150000,
};

char *guest_sync_path(uint32_t vmid, const char *suffix); /* (transfer full) */
bool guest_sync_is_mirrored(uint32_t vmid);

/** guest_sync_read: (transfer full): the committed record. @version: (out) (optional) */
SyncRecord *guest_sync_read(CfsClient *cfs, uint32_t vmid, uint64_t *version, GError **error);

#define GUEST_SYNC_STARTED "the VM was started, or a task has used its disks"

/** guest_sync_end_in: Y1: makes @txn end the VM's record, if it has one. For every update after
 *  which the disks may change without the mirrors. */
bool guest_sync_end_in(CfsTxn *txn, CfsClient *cfs, uint32_t vmid, const char *reason,
                       GError **error);
