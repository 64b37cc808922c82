#pragma once
#include "storage/storage.h"

/* The replicas on this node that another VM or program has locked. No VM can migrate to them. */
typedef struct ForeignLocks ForeignLocks;

typedef struct {
    char *holder; /* "VM 101" or "another program" */
    bool is_vm;   /* a failover ends other programs, but no VM */
} ForeignLock;

ForeignLocks *foreign_locks_new(void);

/** foreign_locks_update: call it each second. A new lock is found within ten seconds.
 *  @replicas: (element-type Replica) */
void foreign_locks_update(ForeignLocks *locks, StorageSet *set, const GPtrArray *replicas);

const ForeignLock *foreign_locks_find(const ForeignLocks *locks, uint32_t vmid); /* (nullable) */
