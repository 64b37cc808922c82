#pragma once
#include "cfs/client/client.h"
#include "history/store/store.h"

/** history_read: opens this node's history, with all changes that the node has seen. For root.
 *  @problem: (out) (optional) (transfer full) (nullable): why it may lack changes */
HistoryStore *history_read(CfsClient *cfs, char **problem, GError **error);

/** history_erase: removes the versions of @key before version @number from this node's file.
 *  @is_known: (out): false if the node lacks that version so far, and has erased nothing */
bool history_erase(CfsClient *cfs, const char *key, uint64_t number, bool *is_known,
                   GError **error) Q_MUST_CHECK;
