#pragma once
#include <gio/gio.h>
#include "guest/core/migration.h"
#include "needs/needs.h"
#include "guest/config/file.h"
#include "guest/power/lifecycle.h"
#include "guest/migrate/pace.h"
#include "storage/storage.h"
#include "sys/wait.h"

/*
 * Live migration, acting (safety.md S46 to S49; what is decided: guest/core/migration.h). Each side
 * has a task: guest_migrate() where the guest runs, guest_incoming() where it goes. A side whose
 * task is dead is settled by guest_migrate_settle(), by the local manager.
 */

/**
 * GuestAsk: one request to the target node, over whatever connects the nodes.
 * @begin: start the incoming task there; else look: what the node offers, and what the task says
 * @parameters: (transfer none)
 *
 * Returns: (transfer full): the answer to a look, an empty object to a begin
 */
typedef JsonObject *(*GuestAsk)(bool begin, JsonObject *parameters, gpointer data, GError **error);

/* The steps by which disks get to a target that does not share their storage. */
typedef enum {
    GUEST_COPY_ALL,     /* what there is, as long as it takes; the only step for a stopped VM */
    GUEST_COPY_MIRROR,  /* the changes since then; afterwards each write waits for the target */
    GUEST_COPY_CHECK,   /* often, while the memory is sent: fails if the mirror has */
    GUEST_COPY_REST,    /* the VM is paused: the target confirms that it has all writes */
    GUEST_COPY_RELEASE, /* the VM stays: its writes no longer wait. Does not use the monitor */
    GUEST_COPY_END,     /* the VM runs here again, or its QEMU has exited */
} GuestCopyPhase;

/* QEMU pauses the VM for the switchover, and then waits for the writes in flight without responding
 * on its monitor. So any time without a response counts as a pause. */
typedef struct {
    int64_t paused_ms; /* 0: the VM runs */
    int64_t limit_ms;  /* beyond it, the writes must be released, and the migration fails */
    bool is_expected;  /* little memory was left to send */
} GuestDowntime;

enum { GUEST_CONFIRM_MS = 3000 }; /* the least that GUEST_COPY_REST may take: the target flushes */

typedef struct {
    GuestCall call; /* generation: of this node's lease if the guest is under HA */
    const char *target;
    const char *address;   /* (nullable): of the target, for the log */
    bool online;           /* a running guest may be moved */
    bool force;            /* a stopped one also if it uses devices of this node */
    bool postcopy;         /* if it does not converge: it may go ahead of its memory (S50) */
    bool insecure;         /* memory is not encrypted */
    double max_downtime_s; /* up to which the allowed downtime rises */
    bool has_max_downtime; /* the user has set that, so it also ends a slow switchover */
    int64_t bwlimit_kib_s; /* 0: none */
    GuestPace *pace;       /* how that is divided */
    const char *network;   /* (nullable): CIDR; the stream goes through it */
    GuestAsk ask;
    gpointer ask_data;
    bool (*copy_disks)(GuestCopyPhase phase, gpointer data, GError **error); /* (nullable) */
    /** limit_pause: with @copy_disks; called every few milliseconds, by another thread */
    void (*limit_pause)(const GuestDowntime *pause, gpointer data);
    gpointer copy_data;
    const char *volumes;       /* (nullable): its disks that are copied: "OLD=NEW OLD=NEW" */
    const char *targetstorage; /* (nullable): as `qm migrate` takes it */
    GCancellable *cancel;      /* (nullable): cancelled when the task is to end */
    /** open: (transfer full): a tunnel to the target by any of its addresses: for what is left of
     *  the guest's memory, if QEMU's own stream breaks in post-copy. With @ask_data */
    GIOStream *(*open)(const char *path, gpointer data, GError **error);
    /** send_connections: (nullable): calls guest_incoming_connections() on the target. With
     *  @ask_data */
    bool (*send_connections)(int index, const char *lines, gpointer data, GError **error);
    /** send_bitmaps: (nullable): one step of the handover of the backups' dirty bitmaps. With
     *  @ask_data. Returns: (transfer full): the response */
    JsonObject *(*send_bitmaps)(JsonObject *parameters, gpointer data, GError **error);
    bool *is_unconfirmed; /* (out): it was handed over, but the target has not said that it runs */
} GuestMigrate;

/* Begin OPERATION_MIGRATE before the list of disks to copy is made, and end it after
 * guest_migrate(). */

/**
 * guest_migrate:
 *
 * Moves the guest, running or not. Ends with the guest on exactly one of both nodes: there if true,
 * here if false, but for Q_ERROR_UNKNOWN: this node cannot know (no quorum), the guest is paused
 * here, and is settled when it can.
 */
bool guest_migrate(const GuestMigrate *job, GError **error);

/** migrate_stamp: says a line behind date and time, as migration logs are read by people. */
void migrate_stamp(const GuestCall *call, const char *format, ...) G_GNUC_PRINTF(2, 3);

/* What the QEMU is at that the guest comes from. */
typedef enum {
    GUEST_SOURCE_UNKNOWN, /* it could not be asked */
    GUEST_SOURCE_SENDS,
    GUEST_SOURCE_BROKEN, /* post-copy: its stream is, and it waits for another */
    GUEST_SOURCE_OVER,   /* it has sent all, or has ended */
} GuestSourceState;

typedef struct {
    GuestCall call; /* generation: of this node's lease if the guest is under HA */
    const char *id; /* of the migration */
    const char *source;
    const char *address;  /* of this node, where the stream is taken */
    const char *machine;  /* type that the guest runs with */
    const char *nets_mtu; /* (nullable): as in GuestHardware */
    const char *cpu;      /* (nullable): likewise */
    bool kvm;             /* it runs with KVM */
    bool is_padded;       /* as in GuestHardware */
    bool paused;          /* by its user, and is to stay so */
    bool postcopy;        /* it may come ahead of its memory */
    int channels;         /* as in channels.h; 0: QEMU listens itself, for one connection */
    bool insecure;        /* that connection has no TLS */
    bool bitmaps;         /* dirty bitmaps follow after the switchover (guest/migrate/handover.h) */
    const char *volumes;  /* (nullable): as in GuestMigrate */
    GuestSourceState (*ask_source)(gpointer data);
    gpointer data;
} GuestIncoming;
bool guest_incoming(const GuestIncoming *incoming, GError **error);

/** guest_incoming_connections: adds conntrack entries (netd/conntrack.h) to the zone of NIC number
 *  @index. Does nothing if that NIC is not filtered here. */
bool guest_incoming_connections(uint32_t vmid, int index, const char *lines, GError **error);

/** guest_incoming_refuse: tells the source, which waits for guest_incoming(), that it cannot be. */
void guest_incoming_refuse(const GuestIncoming *incoming, const char *why);

/** guest_incoming_state: (transfer full): {id, source, state, port, key, offers, error} of the
 * newest incoming task on this node; state "starting", "listening", "running", "recovering",
 * "failed". NULL: there was none */
JsonObject *guest_incoming_state(uint32_t vmid);

/** guest_check_arrived: fails between the handover of a migration and the VM's first instruction on
 *  this node. QEMU aborts if a monitor command writes to a disk then. */
[[nodiscard]] bool guest_check_arrived(uint32_t vmid, GError **error);

/** guest_outgoing_state: (transfer full): {running, completed, broken} of the QEMU here. */
JsonObject *guest_outgoing_state(uint32_t vmid);

/** guest_snapshots_stream: whether its storage sends the snapshots of @volume itself (ZFS, btrfs),
 * also while the guest runs. */
bool guest_snapshots_stream(StorageSet *set, const char *volume, const char *targetstorage);

/** guest_snapshots_go: whether the snapshots of @volume can go along with a guest that does not
 * run: they are in its image file, and the storage there takes such files. */
bool guest_snapshots_go(StorageSet *set, const char *volume, const char *targetstorage);

/** guest_migrate_obstacles: (transfer full) (element-type utf8): why the VM of @file, which is on
 *  this node, cannot go to @target, as far as this node knows. @options: without .source */
GPtrArray *guest_migrate_obstacles(CfsClient *cfs, StorageSet *set, const GuestFile *file,
                                   const char *target, GuestMigrationOptions options);

/** guest_migrate_check_no_writers: no program writes to a local disk of this VM, which
 *  will migrate offline. @is_running: it has yet to be stopped for that */
[[nodiscard]] bool guest_migrate_check_no_writers(CfsClient *cfs, const GuestFile *file,
                                                  bool is_running, GError **error);

/** guest_migrate_obstacles_here: (transfer full) (element-type utf8): on the target: why the VM
 *  could not run here. @machine, @nets_mtu: as in GuestHardware; NULL for a stopped VM */
GPtrArray *guest_migrate_obstacles_here(CfsClient *cfs, const GuestFile *file, const char *machine,
                                        const char *nets_mtu, bool kvm);

/**
 * guest_migrate_settle:
 * @moving: (out): migrations that concern this node are under way: look again soon
 *
 * Ends what a dead task has left: the source's QEMU goes on after a committed ABORT, a target's
 * that was committed is let run, everything else of it is killed by guest_reconcile().
 */
bool guest_migrate_settle(CfsClient *cfs, bool *moving, GError **error);

/** guest_migrate_has_switched: whether the running migration from this node has begun post-copy */
bool guest_migrate_has_switched(uint32_t vmid);

/** guest_migrate_await_rest: waits while this node's QEMU holds memory of a VM that a post-copy
 *  migration has handed over. Killing that QEMU would crash the VM. @call->cfs: (nullable) */
void guest_migrate_await_rest(const GuestCall *call, QWait *wait);
