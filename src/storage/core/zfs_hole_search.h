#pragma once
#include "storage/core/zfs_send_parser.h"

/*
 * An incremental stream of a zvol also frees what has always been a hole, which can be terabytes.
 * A zvol has no SEEK_DATA, but a full stream of the base snapshot can begin at any offset, and
 * lists the holes from there on. This decides where such streams begin and end. A hole counts as
 * old only where a record says so.
 */

enum {
    ZFS_HOLE_MIN_BYTES = 4 << 20,   /* a smaller one is cheaper to compare */
    ZFS_HOLE_NEAR_BYTES = 16 << 20, /* a stream has read so far ahead anyway */
};

typedef struct {
    GArray *wanted;
    ChangeSet base;
    ZfsSendParser parser; /* the caller feeds it */
} ZfsHoleSearch;

ZfsHoleSearch zfs_hole_search_new(const ChangeSet *changes);
void zfs_hole_search_clear(ZfsHoleSearch *search);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(ZfsHoleSearch, zfs_hole_search_clear)

/** zfs_hole_search_next: resets the parser for a stream from @offset (out).
 *  Returns: false if the search is complete */
bool zfs_hole_search_next(ZfsHoleSearch *search, uint64_t *offset);
bool zfs_hole_search_wants_more(const ZfsHoleSearch *search); /* of the current stream */

/** zfs_hole_search_apply: removes the old holes that were found so far from @changes. */
void zfs_hole_search_apply(const ZfsHoleSearch *search, ChangeSet *changes);
