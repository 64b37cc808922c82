#pragma once
#include "cfs/daemon/daemon.h"

/* cfsd's side of changes.h. Without the file, clients send all their requests. */

/** cfs_change_counter_new: Returns: (nullable): NULL after a warning. The other calls accept that.
 */
CfsChangeCounter *cfs_change_counter_new(CfsDaemon *daemon, const char *socket_path);
void cfs_change_counter_free(CfsChangeCounter *counter);

void cfs_change_counter_tree(CfsChangeCounter *counter);
void cfs_change_counter_state(CfsChangeCounter *counter);
/** cfs_change_counter_status: @value: (nullable). A key that is set to the value it has is not
 * counted. */
void cfs_change_counter_status(CfsChangeCounter *counter, const char *node, const char *key,
                               const char *value);
