#pragma once
#include "replication/replica/diverged.h"

/* Decides when a set of diverged data is deleted. */

typedef struct {
    char *name;
    const char *why;
} DivergedEnd;

typedef struct {
    bool (*may_expire)(uint32_t vmid, gpointer data); /* the VM does not depend on its sets */
    bool (*announce)(const char *name, const char *why, gpointer data); /* false: not sent */
    gpointer data;
} DivergedExpiry;

/** diverged_look: once every REPLICA_LOOK_S, while quorate. Looks are counted, not days of the wall
 *  clock, which may jump: what nobody else has must not go early for that.
 *  An expiry is announced after 6 days, or when less than 15 % of the storage is free.
 *  Returns: (transfer full) (element-type DivergedEnd): the sets that were announced a day ago */
GPtrArray *diverged_look(StorageSet *set, const DivergedExpiry *expiry);
