#pragma once
#include "replication/core/replica.h"
#include "storage/storage.h"

/*
 * Y5 on a target whose storage does not make writes durable: the replica's record, on the system
 * disk, may be ahead of its images after a reboot. A note beside the record of each synchronous
 * replica names a boot, and why the storage was not durable in it. The note is a file of its own
 * because the scheduler writes it while a session holds the replica's lock.
 */

/** durability_watch: each second, in the scheduler: keeps the notes current.
 *  @replicas: (element-type Replica). @jobs: (element-type ReplicationJob). @due_ms: (inout) */
void durability_watch(StorageSet *set, GPtrArray *replicas, GPtrArray *jobs, int64_t *due_ms);

typedef enum {
    DURABILITY_TRUSTED,   /* the record describes the images */
    DURABILITY_UNCHECKED, /* the node has rebooted: see durability_check_reboot() */
    DURABILITY_VOID,      /* it has rebooted, and the storage was not durable */
} Durability;

/** durability_of: @reason: (out) (optional) (transfer full): why the storage is not durable */
Durability durability_of(uint32_t vmid, const char *job, char **reason);

/** durability_check_reboot: under the replica's lock, before @replica is relied on. A setting that
 *  was changed just before the reboot is not in the note, so the storage is asked once more.
 *  Errors: the storage of a volume in @required (element-type utf8) does not respond */
[[nodiscard]] bool durability_check_reboot(Replica *replica, StorageSet *set, GPtrArray *required,
                                           GError **error);

/* For store.c: the record was written, or is being removed. */
bool durability_note_written(uint32_t vmid, const char *job, GError **error);
void durability_forget(uint32_t vmid, const char *job);
