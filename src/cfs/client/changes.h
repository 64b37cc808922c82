#pragma once
#include "cfs/client/client.h"

/*
 * Change counters that quorate-cfsd keeps in a shared file, so that a daemon that polls need not
 * send a request to learn that nothing has changed. cfsd counts a change before any response shows
 * it.
 *
 * A *stamp* is the value of one counter. A response is still current if its stamp was read before
 * the request was sent, and has not changed since.
 */
typedef struct CfsChanges CfsChanges;

#define CFS_CHANGES_SUFFIX ".changes" /* the file is named after the socket */

enum { CFS_CHANGES_BEAT_MS = 200 };

typedef enum {
    CFS_COUNTER_TREE,  /* files, directories and records */
    CFS_COUNTER_STATE, /* quorum, members and the states of leases; those that change with time
                          alone are counted within CFS_CHANGES_BEAT_MS. Renewals are not counted */
    CFS_COUNTER_FIRST_STATUS,
    CFS_COUNTERS = 4096,
    CFS_COUNTER_NONE = CFS_COUNTERS,
} CfsCounter;

/** cfs_counter_of_status: CFS_COUNTER_NONE for statistics, which change all the time */
CfsCounter cfs_counter_of_status(const char *node, const char *key);

/** cfs_changes_open: for a reader. Errors: cfsd has not run in this boot, or is of an earlier
 * release */
CfsChanges *cfs_changes_open(const char *socket_path, GError **error);
void cfs_changes_free(CfsChanges *changes); /* NULL is fine */
G_DEFINE_AUTOPTR_CLEANUP_FUNC(CfsChanges, cfs_changes_free)

/** cfs_changes_stamp: @changes: (nullable).
 *  Returns: 0 if it is unknown: cfsd has exited, or has not run its main loop for a second */
uint64_t cfs_changes_stamp(const CfsChanges *changes, CfsCounter counter);

/** cfs_client_stamp: the same, of the cfsd that @client talks to */
uint64_t cfs_client_stamp(CfsClient *client, CfsCounter counter);

/* For cfsd. */

/** cfs_changes_create: changes every stamp */
CfsChanges *cfs_changes_create(const char *socket_path, GError **error);
void cfs_changes_count(CfsChanges *changes, CfsCounter counter);
void cfs_changes_beat(CfsChanges *changes); /* every CFS_CHANGES_BEAT_MS */
