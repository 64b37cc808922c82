#pragma once
#include "ha/world/world.h"

/* What world.c shares with world_cache.c. */

/* What a new snapshot begins with. It takes all of it, except @guest_paths. */
typedef struct {
    HaStatus *status;        /* NULL: to be parsed */
    GHashTable *lrm;         /* node -> HaLrmStatus; those that are missing are parsed */
    GHashTable *configs;     /* sid -> HaConfig, as world_read_resources() makes them */
    GHashTable *guest_paths; /* a set: the only VM files that are read; NULL: all */
} WorldSeed;

HaWorld *world_complete(WorldSeed seed, const HaMirror *mirror, const char *node, const char *boot,
                        GPtrArray *warnings);

GHashTable *world_configs_new(void); /* sid -> HaConfig */

/** world_read_resources: adds the sections of @text (nullable) to @configs.
 *  Returns: whether each section stands for itself: none is misplaced, repeated or no VM's */
bool world_read_resources(const char *text, GHashTable *configs, GPtrArray *warnings);
