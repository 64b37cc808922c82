#pragma once
#include <gio/gio.h>
#include "base/data_position.h"
#include "cfs/client/client.h"
#include "guest/migrate/pace.h"
#include "guest/operation/operation.h"
#include "replication/core/job.h"
#include "replication/core/mode.h"

/** ReplicationOpen: a stream to @path ("/replication/100-0") of node @node, with both certificates
 *  verified. @network: (nullable): CIDR by which it goes. Returns: (transfer full) */
typedef GIOStream *(*ReplicationOpen)(const char *node, const char *network, const char *path,
                                      gpointer data, GError **error);

typedef struct {
    CfsClient *cfs;
    const ReplicationJob *job;
    ReplicationMode mode;
    ReplicationOpen open;
    const char *network; /* (nullable) */
    gpointer data;
    void (*say)(const char *line, gpointer data); /* lines of the log, without time */
    GHashTable *names;    /* (nullable): volume id -> what it is called on the target */
    GHashTable *files;    /* (nullable): of volume ids: the image file itself goes, with the
                           * snapshots in it; nobody writes it meanwhile */
    GuestPace *pace;      /* (nullable): of a migration, whose memory has the same limit */
    GCancellable *cancel; /* (nullable) */
    bool unlimited;       /* ignores the job's rate limit, and does not give way to a shutdown */
    bool is_low_priority; /* of a verification: it pauses for most of the time */
    /* Of a synchronous job. */
    bool continues;                 /* the job's log is appended to */
    const char *session;            /* its ID; a migration's mirror has one too */
    _Atomic uint64_t *rate_bytes_s; /* (nullable): the job's current rate; the run updates it */
} ReplicationRun;

/**
 * replication_run:
 *
 * Copies the guest's disks as they are now to the job's target, or cleans up if the job is to go.
 * What became of it is in the job's state and log.
 *
 * Errors: Q_ERROR_BUSY: another run or a migration of the guest is under way (nothing is recorded)
 */
bool replication_run(const ReplicationRun *run, GError **error);

/** replication_reserve_position: for the target of the VM's live migration.
 *  @position: (inout): the one that its disks have if the migration is aborted */
bool replication_reserve_position(CfsClient *cfs, uint32_t vmid, DataPosition *position,
                                  GError **error);
