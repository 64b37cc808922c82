#pragma once
#include "base/error.h"

/* Why a VM's disks are sent to another node. */
typedef enum {
    REPLICATION_MODE_JOB,     /* a scheduled or requested run */
    REPLICATION_MODE_REPAIR,  /* before a session: a run that sends no storage snapshots */
    REPLICATION_MODE_SESSION, /* the stream stays open for the VM's writes */
    /* A migration sends all local disks, and its caller holds the VM's lock. */
    REPLICATION_MODE_MIGRATE_TO_REPLICA, /* along a job; the source's disks become its replica */
    REPLICATION_MODE_MIGRATE_AND_FREE,   /* without a job; the source's disks are deleted */
} ReplicationMode;

bool replication_mode_migrates(ReplicationMode mode);

/** replication_migration_id: (transfer full): takes the place of a job's ID in the stream's path,
 *  the records and the snapshots of a migration without a job. */
char *replication_migration_id(uint32_t vmid);
bool replication_id_is_migration(const char *id);
