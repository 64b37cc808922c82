#pragma once
#include "cfs/client/client.h"

/** cluster_install_missed_conf: restarts Corosync with @text, a corosync.conf that is known to come
 *  from the cluster. Does nothing if this node has quorum, or a file that is as new. */
bool cluster_install_missed_conf(CfsClient *cfs, const char *node, const char *text,
                                 GError **error);
