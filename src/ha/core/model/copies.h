#pragma once
#include <stdbool.h>
#include <stdint.h>
#include <glib.h>
#include "base/data_position.h"

/*
 * Guests whose disks are on their node alone, and the copies of them on others: where such a guest
 * may go, and how much it would lose there. A table is node -> HaCopy; NULL where all nodes reach
 * the disks.
 */
typedef struct {
    int64_t time_s;     /* the copy is as the disks were then */
    int64_t max_loss_s; /* three scheduled runs; the most of all copies is what `auto` means.
                         * Unlimited: somebody has looked at it and said that it may be used */
    char *doubt; /* why its disks may be of two instants, and what to do; NULL: they are not */
    uint64_t sync_version; /* of the record that says that it is in sync; 0: it is not */
    char *out_of_sync;     /* (nullable): why a synchronous replica is not */
    DataPosition position; /* as published; ha_disks_apply() derives the next three from it */
    int rank;              /* higher is newer; time_s decides between equals */
    bool current;          /* it has every write of the VM */
    bool abandoned;        /* the VM has left its branch, so its age does not limit the loss */
    bool damaged;          /* it has failed its verification, and awaits its repair */
} HaCopy;

/* What a service may lose, beside a number of seconds. */
#define HA_LOSS_AUTO 0
#define HA_LOSS_UNLIMITED (-1)
#define HA_LOSS_ZERO (-2) /* only a replica that is in sync may be used */

GHashTable *ha_copies_new(void);
void ha_copies_add(GHashTable *copies, const char *node, int64_t time_s, int64_t max_loss_s);
/** ha_copies_doubt: nothing goes on from the copy on @node until somebody has looked at it */
void ha_copies_doubt(GHashTable *copies, const char *node, const char *why);
/** ha_copies_sync: sets both fields of the copy on @node, if there is one */
void ha_copies_sync(GHashTable *copies, const char *node, uint64_t version,
                    const char *out_of_sync);
/** ha_copies_sync_version: @copies (nullable). Returns: 0 unless the copy on @node is in sync */
uint64_t ha_copies_sync_version(GHashTable *copies, const char *node);
/** ha_copies_reverse: as a job does when its VM has moved from @from to @to. A copy on
 *  @from, by which the VM was recovered, stays as it is. @copies (nullable) */
void ha_copies_reverse(GHashTable *copies, const char *from, const char *to, int64_t now_s);
void ha_copies_place(GHashTable *copies, const char *node, DataPosition position);
bool ha_copies_lossless(GHashTable *copies, const char *node); /* it is in sync or current */
GHashTable *ha_copies_copy(GHashTable *copies);                /* NULL for NULL */

/** ha_copies_doubtful: borrowed: why, if there are copies, and each is in doubt; else NULL */
const char *ha_copies_doubtful(GHashTable *copies);

/** ha_copies_allow: may a service on @at go to @node? @copies (nullable) */
bool ha_copies_allow(GHashTable *copies, const char *at, const char *node);

/** ha_copies_loss: seconds of writes that a service on @at loses if it goes on on @node at @now_s.
 *  @held: (out): that is more than @max_loss_s lets it lose, or the copy is in doubt */
int64_t ha_copies_loss(GHashTable *copies, const char *at, const char *node, int64_t now_s,
                       int64_t max_loss_s, bool *held);

/** ha_copies_compare: positive if node @a has newer disks than @b. A copy in doubt counts as the
 *  oldest, and a damaged one loses a tie.
 *  @at: (nullable): the node with the VM's own disks, which are the newest */
int ha_copies_compare(GHashTable *copies, const char *at, const char *a, const char *b);

/** ha_copies_keep_newest: removes from @nodes all but those with the newest disks. */
void ha_copies_keep_newest(GHashTable *copies, const char *at, GPtrArray *nodes);

/** ha_loss_parse: "auto", "unlimited" or seconds. */
bool ha_loss_parse(const char *text, int64_t *max_loss_s);
