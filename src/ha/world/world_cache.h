#pragma once
#include "ha/world/world.h"

/* Builds snapshots as ha_world_build() does, but reuses what has not changed since the last one. */
typedef struct HaWorldCache HaWorldCache;

HaWorldCache *ha_world_cache_new(HaMirror *mirror); /* @mirror is borrowed; one cache for each */
void ha_world_cache_free(HaWorldCache *cache);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(HaWorldCache, ha_world_cache_free)

/**
 * ha_world_cache_update:
 * @last: (transfer full) (nullable): the result of the last call, or a snapshot with an error
 * @warnings: (nullable): gets those of the parts that are read again
 */
HaWorld *ha_world_cache_update(HaWorldCache *cache, HaWorld *last, const char *node,
                               const char *boot, GPtrArray *warnings);
