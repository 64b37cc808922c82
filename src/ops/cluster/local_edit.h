#pragma once
#include "cfs/client/client.h"

/**
 * local_edit_undo:
 *
 * A starting Corosync exits if a member has a higher config_version, so such an edit of one host's
 * corosync.conf keeps every rebooted node out. This replaces it with the cluster's file, unless it
 * may be a repair or part of a change on all hosts. It blocks.
 */
bool local_edit_undo(CfsClient *cfs, const char *node, GError **error);
