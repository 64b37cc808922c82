#pragma once
#include <glib.h>

/* Why a service cannot start on a node, or go there, in words. The environment finds that out
 * (ha/world/fitness.h). A table is node -> HaObstacle, and NULL if it would be empty. */
typedef struct {
    char *start;     /* why it cannot start there; NULL: it can */
    char *migration; /* why it cannot be moved there from where it is; NULL: it can */
    char *warning;   /* what a recovery there loses, such as a CD-ROM image; or NULL */
    char *risk;      /* the part of the warning that can make the start fail; or NULL */
} HaObstacle;

#define HA_STORAGE_LOST_TEXT "a storage of its disks is lost there, or not set up"

/** ha_obstacles_add: @table: (inout). The texts are copied; if all are NULL nothing is added. */
void ha_obstacles_add(GHashTable **table, const char *node, const char *start,
                      const char *migration, const char *warning);

/** ha_obstacles_set_risk: after ha_obstacles_add() with a warning. @risk: (nullable) */
void ha_obstacles_set_risk(GHashTable *table, const char *node, const char *risk);

GHashTable *ha_obstacles_copy(GHashTable *table);

/** ha_obstacles_at: borrowed, and never NULL. @table: (nullable) */
const HaObstacle *ha_obstacles_at(GHashTable *table, const char *node);
