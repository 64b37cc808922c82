#pragma once
#include "base/error.h"

/*
 * How a guest under HA is to move. The manager's queue carries only where to; but who asks and who
 * carries it out are tasks of the same node, so the rest is left there. It holds while he who asked
 * waits: no later move of the manager's own inherits it.
 */
typedef struct {
    int64_t bwlimit_kib_s; /* 0: none; -1: as it is set */
    char *network;         /* (nullable): CIDR */
    bool postcopy;
} MigrateWish;

void migrate_wish_clear(MigrateWish *wish);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(MigrateWish, migrate_wish_clear)

bool migrate_wish_leave(uint32_t vmid, const char *target, const MigrateWish *wish, GError **error);

/** migrate_wish_take: what was left for a move to @target, once; else one that asks for nothing. */
MigrateWish migrate_wish_take(uint32_t vmid, const char *target);
