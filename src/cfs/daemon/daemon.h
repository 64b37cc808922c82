#pragma once
#include "cfs/daemon/watch.h"
#include "cfs/fuse/mount.h"
#include "cfs/host/history.h"
#include "cfs/host/host.h"
#include "cfs/host/relay.h"
#include "cfs/host/status.h"
#include "cfs/host/virtual.h"
#include "rpc/server.h"

/* quorate-cfsd as a whole: everything around one host, in one main loop. */
typedef struct CfsChangeCounter CfsChangeCounter;
typedef struct CfsDiskWatch CfsDiskWatch;
typedef struct CfsPropagate CfsPropagate;

typedef struct {
    CfsHost *host;
    CfsStatus *status;
    CfsVirtual *virtual;
    CfsWatches *watches;
    CfsServer *server;
    CfsRelay *relay;
    CfsHistory *history;
    struct CfsVersionKeeper *version_keeper;
    CfsChangeCounter *counter;          /* (nullable) */
    CfsMount *mount;                    /* NULL without one (tests) */
    CfsPropagate *propagate;            /* NULL without one (tests, -l) */
    struct CfsKeyKeeper *key_keeper;    /* likewise */
    CfsDiskWatch *disk_watch;           /* NULL without one (tests) */
    struct CfsVitals *vitals;           /* likewise */
    struct CfsPresenceKeeper *presence; /* likewise */
    bool corosync;                      /* it may be looked for */
    bool clustered;
    bool quorate;
    bool relays;           /* cfs_daemon_relays(), as the watches last heard it */
    guint starting_source; /* 0: its first moments are over */
} CfsDaemon;

typedef struct {
    CfsHostSetup host;
    const char *socket;     /* of control */
    const char *mountpoint; /* NULL: no mount */
    const char *conf_path;  /* where corosync.conf is carried to; NULL: nowhere */
    bool watches_disk;      /* see disk_watch.h */
} CfsDaemonSetup;

/** cfs_daemon_new: serves when it returns. Errors: whatever is wrong with the host, in words. */
CfsDaemon *cfs_daemon_new(const CfsDaemonSetup *setup, GError **error);
void cfs_daemon_free(CfsDaemon *daemon); /* unmounts; NULL is fine */
G_DEFINE_AUTOPTR_CLEANUP_FUNC(CfsDaemon, cfs_daemon_free)

/** cfs_daemon_relays: the disk has failed, and another node commits for the clients that ask */
bool cfs_daemon_relays(CfsDaemon *daemon);

extern const CfsOp cfs_ops[]; /* of the control socket; their host is a CfsDaemon */
