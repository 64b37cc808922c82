#pragma once
#include <glib.h>
#include <stdbool.h>
#include <stdint.h>

typedef struct {
    char *name;
    /* The same on every copy sent by storage_send(): ZFS guid, btrfs received UUID; or NULL. */
    char *id;
    char *twin; /* (nullable): the ID of one with the same content that another node has taken */
    int64_t created_s;
    uint64_t order; /* of two in one second */
    bool is_held;   /* by `zfs hold` */
    /* Set by replication. */
    bool is_foreign;  /* neither the VM nor replication has created it */
    bool is_received; /* a run has brought it to this node */
} StorageSnapshot;
void storage_snapshot_free(StorageSnapshot *snapshot);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(StorageSnapshot, storage_snapshot_free)

GPtrArray *storage_snapshots_new(void);            /* an empty list of them */
void storage_snapshots_sort(GPtrArray *snapshots); /* oldest first; without `order` as they came */
StorageSnapshot *storage_snapshots_find(GPtrArray *snapshots, const char *name); /* or NULL */

/*
 * A point is a snapshot that replication has made, "__replicate_100-0_1772226450__": where the next
 * run of job 100-0 begins. Nobody's data is in it: without it that run only takes longer.
 */
char *storage_point_name(const char *job, int64_t time_s); /* (transfer full) */
char *storage_point_job(const char *name);                 /* (transfer full); NULL: it is none */
bool storage_is_point(const char *name);
