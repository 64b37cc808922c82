#pragma once
#include <glib.h>

/*
 * A connection on which the running Corosync reports that it is about to stop, after
 * `corosync-cfgtool -H`. Corosync then waits until the connection is closed, for 5 s at most.
 */
typedef struct ClusterStopNotice ClusterStopNotice;

typedef void (*ClusterStopFunc)(gpointer data);

/** cluster_stop_notice_new: connects once, in a thread. @stopping must not free the notice. */
ClusterStopNotice *cluster_stop_notice_new(ClusterStopFunc stopping, gpointer data);
void cluster_stop_notice_free(ClusterStopNotice *notice); /* NULL is fine */
