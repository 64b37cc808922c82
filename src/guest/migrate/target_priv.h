#pragma once
#include "guest/migrate/channels.h"
#include "guest/migrate/migrate_priv.h"
#include "guest/volume/disks.h"

/*
 * The side to which a guest comes: target.c receives it and lets it run, memory.c
 * waits for what a post-copy left behind.
 */

typedef struct {
    const GuestIncoming *job;
    Migration migration;
    GuestFile *file;
    GuestConfig *config;
    GuestBuild build;
    char *outside, *source_start;
    Operation *lock;
    Qmp *qmp;
    int port;
    char *psk;                  /* (nullable) */
    ChannelsReceiver *channels; /* (nullable) */
    MigrationView view;
    int64_t began_ms, completed_ms, asked_ms, members_ms;
    int64_t ran_ms;    /* when the guest was let run */
    int64_t broken_ms; /* when the stream broke; 0: it has not */
    int64_t lost_ms;   /* since when the source node is away; 0: it is not */
    int lost_looks;
    CfsGeneration source_lease; /* under which the source keeps memory that is still to come */
    bool streaming;
    bool runs;           /* QEMU has confirmed that */
    bool loading;        /* post-copy: the devices come, then it may run */
    Qmp *urgent;         /* post-copy: a monitor that answers while QEMU itself waits for memory */
    int64_t listened_ms; /* post-copy: when the source was asked last */
    int64_t over_ms;     /* post-copy: since when the source has had nothing to send; 0: it has */
    int offers;          /* post-copy: of a socket for a new stream */
    const char *why;     /* (nullable): we gave it up */
    int given_up;        /* while QEMU was made ready, says the record (atomic) */
    QFileLock *expected; /* by a synchronous job */
} Target;

#define TARGET_MEMORY_MS                                                                           \
    120000 /* until a guest ends for which the rest of its memory does not come */

/** target_look_at_qemu: what it says of its stream, into @target->view. */
void target_look_at_qemu(Target *target);
void target_look_at_source(Target *target); /* whether its node is a member */
/** target_tell_state: writes what guest_incoming_state() reads. @error (nullable) */
void target_tell_state(const Target *target, const char *state, const char *error);
void target_wait_a_little(Target *target);

/** target_try_run: resumes the VM once, if QEMU responds. Sets @target->runs. */
void target_try_run(Target *target);

/** target_source_has_ended: post-copy: whether no more data can come. After a reboot of the source,
 *  QEMU keeps waiting on a connection that was never closed. */
bool target_source_has_ended(Target *target);

/** target_take_memory: the guest runs, and stands still wherever it needs memory that has not come
 *  yet. Returns: true when all is here, false when the rest is lost, and the guest with it */
bool target_take_memory(Target *target, GError **error);

/** target_expect_connections: makes this node's firewall accept the open connections of a VM that
 *  has been here before. It scans the conntrack table, so do not call it during the downtime. */
void target_expect_connections(const Target *target);
