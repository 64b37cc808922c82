#pragma once
#include "cfs/client/client.h"
#include "cluster/corosync_conf.h"

/**
 * local_edit_undo:
 *
 * A starting Corosync exits if a member has a higher config_version, so such an edit of one host's
 * corosync.conf keeps every rebooted node out. This replaces it with the cluster's file, unless it
 * may be a repair or part of a change on all hosts. It blocks.
 */
bool local_edit_undo(CfsClient *cfs, const char *node, GError **error);

/** local_edit_check_join: Errors: Q_ERROR_CONFLICT: such an edit would keep a new node out */
[[nodiscard]] bool local_edit_check_join(CfsClient *cfs, GError **error);

/** local_edit_check_removal: Errors: Q_ERROR_CONFLICT: this node, @own, has such an edit. If all
 *  members have it, it is never undone, and Corosync would keep the removed node. */
[[nodiscard]] bool local_edit_check_removal(const CorosyncConf *conf, const char *own,
                                            GError **error);
