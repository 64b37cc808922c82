#pragma once
#include "guest/device/hardware.h"
#include "guest/migrate/memory_stream.h"
#include "guest/migrate/migrate_priv.h"

/*
 * The side from which a guest goes, in the order of its steps: prepare.c looks at both
 * sides and writes PREPARE, stream.c watches the stream and decides, end.c leaves
 * the guest on one node; stopped.c is for a guest without a QEMU. source.c calls
 * them.
 */

typedef struct MigrateConnections MigrateConnections;

typedef struct {
    const GuestMigrate *job;
    Migration migration;
    GuestFile *file;
    GuestProcess process;
    char *id, *start_id, *target_boot, *why;
    CfsGeneration own_generation;
    GuestHardware hardware;
    int target_channels; /* the most that it takes */
    int channels;        /* as in channels.h; 0: QEMU has one connection of its own */
    bool insecure;
    char *address, *key; /* where the target listens; @key: for @channels or TLS */
    int port;
    bool was_running;
    bool paused;     /* by its user */
    bool must_pause; /* while its memory is sent: see GuestHardware.may_lose_writes */
    bool reserved;   /* that disks go there is on record */
    bool prepared;   /* that the guest does */
    GSocket *socket; /* (nullable): of the stream, which QEMU has too, or of its relay (atomic) */
    MigrationView view;
    MigrationProgress progress;
    MigrationConvergence convergence;
    uint64_t moved_bytes;
    int64_t began_ms, moved_ms, continued_ms, records_ms, reported_ms, report_each_ms;
    int64_t asked_ms;       /* when all of it began, not only the stream */
    int64_t memory_bytes_s; /* what QEMU was last allowed */
    int refusals;
    bool copied;                        /* the disks are on the target as the guest leaves them */
    bool released;                      /* the VM's writes no longer wait for the target */
    int ahead;                          /* the task is busy, long before the hand-over (atomic) */
    _Atomic int64_t switch_deadline_ms; /* for the rest of the memory; 0: none */
    _Atomic bool is_switch_overdue;
    _Atomic int64_t paused_since_ms; /* for GuestDowntime; 0: QEMU has responded */
    _Atomic int64_t pause_limit_ms;
    _Atomic bool expects_pause;
    bool interrupted;                /* the stream of a post-copy is broken */
    int64_t pressed_ms;              /* when it was last broken off, because it was silent */
    int offers;                      /* of the target to take a new stream: the last one taken */
    MemoryStream *memory;            /* that new stream */
    MigrateConnections *connections; /* (nullable) */
    GPtrArray *bitmaps;              /* HandoverBitmap; NULL: none is handed over */
} Source;

void migrate_give_reason(Source *source, const char *format, ...) G_GNUC_PRINTF(2, 3);

/** migrate_interrupted: somebody has ended the task: the guest is to stay. */
bool migrate_interrupted(void);

/** migrate_copy_all: the disks that are here alone, as they are now; says which. */
bool migrate_copy_all(const Source *source, GError **error);

/* prepare.c */
bool migrate_look_here(Source *source, GError **error);
bool migrate_look_there(Source *source, GError **error);

/** migrate_reserve: commits that disks are copied, before the first byte of them is: without that
 *  record the target may remove a copy that nobody seems to want, while we hand the guest over. */
bool migrate_reserve(Source *source, GError **error);
bool migrate_prepare(Source *source, GError **error); /* commits PREPARE */
bool migrate_wait_for_target(Source *source, GError **error);
JsonObject *migrate_ask_task(Source *source, GError **error);

/* transport.c */
void migrate_choose_transport(Source *source); /* once the target has been asked what it takes */
bool migrate_connect(Source *source, Qmp *qmp, GError **error);
bool migrate_send(Source *source, Qmp *qmp, GError **error); /* gives QEMU that connection */
/** migrate_hang_up: breaks the stream, whatever QEMU is at; never once the target may have the
 * guest. From any thread. */
void migrate_hang_up(Source *source);

/* stream.c */
bool migrate_begin_stream(Source *source, GError **error);
/** migrate_follow: until one side has the guest for good. */
MigrationAction migrate_follow(Source *source);
/** migrate_decide: commits COMMIT or ABORT, if it can; what became of it only the records tell. */
void migrate_decide(Source *source, bool commit);

/* postcopy.c: what is done when a guest does not converge, and may go ahead */
void migrate_go_ahead(Source *source, Qmp *qmp);
void migrate_look_at_peer(Source *source, Qmp *qmp); /* is there somebody who waits for memory? */
void migrate_recover(Source *source, Qmp *qmp);

/* connections.c: the firewall's conntrack entries. A failure is a warning in the task's log. */
void migrate_connections_begin(Source *source);   /* once the target listens */
void migrate_connections_refresh(Source *source); /* often, while the memory is sent */
void migrate_connections_finish(Source *source);  /* after the switch, before the ports go */
void migrate_connections_free(MigrateConnections *connections);

/* bitmaps.c: the dirty bitmaps of backups. A failure is a line in the task's log. */
void migrate_bitmaps_plan(Source *source);
void migrate_bitmaps_export(Source *source);     /* after the switchover, before QEMU exits */
void migrate_bitmaps_read_saved(Source *source); /* the target has the stopped VM's disks */
void migrate_bitmaps_send(Source *source, bool is_live); /* the VM belongs to the target */

/* stopped.c */
bool migrate_stopped(Source *source, GError **error);

/* end.c */
bool migrate_finish(Source *source, MigrationAction action, GError **error);
void migrate_say_duration(Source *source, bool well);
/** migrate_say_aborted: the last line of one that has failed before PREPARE. */
void migrate_say_aborted(const Source *source, const char *why);
