#pragma once
#include "base/ranges.h"

/*
 * The decisions of synchronous replication. The rules Y1 to Y8 are in
 * docs/internals/synchronous-replication.md.
 */

/* ------------------------------------------------------------------ the committed record */

#define SYNC_RECORD_DIR "ha/sync" /* in /etc/pve; one file for each VM, named by its ID */

typedef struct {
    bool in_sync;
    char *job, *source, *target, *target_boot;
    char *start_id;  /* of the VM; NULL: it was stopped */
    char *session;   /* the target stores it with the replica */
    char *reason;    /* why it is not in sync */
    int64_t since_s; /* when in_sync last changed */
} SyncRecord;

void sync_record_free(SyncRecord *record);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(SyncRecord, sync_record_free)

char *sync_record_path(uint32_t vmid); /* (transfer full) */

/** sync_record_parse: (transfer full): never NULL. A missing or damaged @text is not in sync. */
SyncRecord *sync_record_parse(const char *text);
char *sync_record_text(const SyncRecord *record); /* (transfer full) */

/** sync_record_end: the replica is not in sync from now on, because of @reason. */
void sync_record_end(SyncRecord *record, const char *reason, int64_t now_s);

typedef struct {
    const char *owner;    /* the node that has the VM's configuration */
    const char *start_id; /* (nullable): of the VM's run record */
    const char *node;     /* that has the replica */
    const char *session;  /* (nullable): as stored with that replica */
} SyncFacts;

/** sync_record_holds: Y1: whether the replica has every write that the guest saw completed. */
bool sync_record_holds(const SyncRecord *record, const SyncFacts *facts);

/* ------------------------------------------------------------------ the source of a session */

typedef enum {
    SYNC_COPYING,   /* the target gets new writes, and in the background the earlier ones */
    SYNC_FINISHING, /* all earlier writes are sent, and new ones wait for the target */
    SYNC_CAUGHT_UP, /* the target has all earlier writes, and receives the new ones */
    SYNC_IN_SYNC,   /* the record says so, or an update that says so may still be committed */
    SYNC_LEAVING,   /* as before, but the record has to be ended */
    SYNC_ALONE,     /* writes complete without the target; final */
} SyncPhase;

typedef struct {
    SyncPhase phase;
    bool holds;            /* no write completes before the record is committed */
    uint64_t sent;         /* number of the last message behind the copy; the first is 1 */
    uint64_t acknowledged; /* the target has the messages up to this one on disk */
} SyncSource;

typedef struct {
    int64_t waited_ms; /* by the oldest write or message that waits */
    int64_t timeout_ms;
    int64_t hold_ms; /* in place of @timeout_ms while the source holds writes */
    bool must_leave; /* the stream has ended, or an operation needs the disks */
    bool vm_exited;
} SyncView;

typedef enum {
    SYNC_WAIT,
    SYNC_STOP_HOLDING,   /* complete the writes that may now; the others wait from now on */
    SYNC_COMMIT_IN_SYNC, /* if the run record and the record's version hold; then …_committed() */
    SYNC_COMMIT_ALONE,   /* on condition of the run record; then sync_source_left() */
    SYNC_RELEASE,        /* complete all waiting writes, and close the stream */
} SyncAction;

typedef enum {
    SYNC_BEGIN_BEHIND,    /* the VM has run without the mirrors, and its writes do not wait yet */
    SYNC_BEGIN_HOLDING,   /* the guest has not written since a start or a migration */
    SYNC_BEGIN_INHERITED, /* a process that died has left mirrors in QEMU */
} SyncBegin;

SyncSource sync_source_new(SyncBegin begin);
SyncAction sync_source_next(SyncSource *source, const SyncView *view);

void sync_source_copied(SyncSource *source);    /* the end of the copy is the next message */
void sync_source_caught_up(SyncSource *source); /* the target has the whole copy on disk */
void sync_source_committed(SyncSource *source); /* SYNC_COMMIT_IN_SYNC is committed */
void sync_source_left(SyncSource *source);      /* SYNC_COMMIT_ALONE is committed */

/** sync_source_forwards: whether a new write goes to the target. */
bool sync_source_forwards(const SyncSource *source);

/** sync_source_send: Returns: the number of the next message; 0: it is a part of the copy, or is
 *  not sent. */
uint64_t sync_source_send(SyncSource *source);

/** sync_source_acknowledge: Returns: false if @number was never sent */
bool sync_source_acknowledge(SyncSource *source, uint64_t number);

/** sync_source_may_complete: Y2: whether the guest may see the write @number completed. */
[[nodiscard]] bool sync_source_may_complete(const SyncSource *source, uint64_t number);

/* ------------------------------------------------------------------ the background copy */

/** sync_copy_parts: (transfer full): what may be sent of the range that the copy has read.
 *  @written: the writes that were forwarded since before that read, which are newer. */
GArray *sync_copy_parts(uint64_t offset, uint64_t length, const GArray *written);

/** sync_retry_s: when a session is tried again after @fail_count failures in a row. */
int64_t sync_retry_s(int64_t last_try_s, int fail_count);
