#pragma once
#include "cfs/client/client.h"
#include "history/store/store.h"

/** history_read: opens this node's history, with all changes that the node has seen. For root.
 *  @problem: (out) (optional) (transfer full) (nullable): why it may lack changes */
HistoryStore *history_read(CfsClient *cfs, char **problem, GError **error);
