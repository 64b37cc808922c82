#pragma once
#include "cfs/client/client.h"
#include "notify/core/event.h"

/* The way of an event into the cluster's queue, a directory with files of events. */

#define NOTIFY_QUEUE_DIR "priv/notify-queue"

/** notify_queue_prepare: creates the directory if it is missing */
bool notify_queue_prepare(CfsClient *cfs, GError **error);

/** notify_queue_add: adds one file with @events (element-type NotifyEvent) to @txn; they get their
 *  IDs and times here unless they have them. Call notify_queue_prepare() first. */
void notify_queue_add(CfsTxn *txn, const GPtrArray *events);

/** notify_spool_paths: (transfer full): the files in this node's spool, oldest first */
GPtrArray *notify_spool_paths(void);
/** notify_spool_read: (transfer full) (element-type NotifyEvent) */
GPtrArray *notify_spool_read(const char *path, GError **error);

/** notify_queue_take_spool: a file leaves the spool only after its events are committed */
bool notify_queue_take_spool(CfsClient *cfs, GError **error);

/** notify_queue_take_notices: replaces each notice of the CRM with its events, in one update */
bool notify_queue_take_notices(CfsClient *cfs, GError **error);

/** notify_queue_list: (transfer full) (element-type CfsEntry): oldest first */
GPtrArray *notify_queue_list(CfsClient *cfs, GError **error);
/** notify_queue_read: (transfer full) (element-type NotifyEvent): empty if the file is gone */
GPtrArray *notify_queue_read(CfsClient *cfs, const char *name, GError **error);
