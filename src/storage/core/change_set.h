#pragma once
#include "base/ranges.h"

/* Where a disk may differ between two snapshots, in bounded memory. Beyond CHANGE_SET_RANGES_MAX,
 * the smallest holes and the smallest gaps count as written. */

enum { CHANGE_SET_RANGES_MAX = 250000 };

typedef struct {
    GArray *written, *holes; /* base/ranges.h; they may overlap until change_set_finish() */
} ChangeSet;

ChangeSet change_set_new(void);
void change_set_clear(ChangeSet *changes);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(ChangeSet, change_set_clear)

/* A @length that passes 2^64 reaches to the disk's end. A byte that is added as both is written. */
void change_set_add_written(ChangeSet *changes, uint64_t offset, uint64_t length);
void change_set_add_hole(ChangeSet *changes, uint64_t offset, uint64_t length);

/** change_set_finish: clips both sets to @size_bytes and makes them disjoint. */
void change_set_finish(ChangeSet *changes, uint64_t size_bytes);
