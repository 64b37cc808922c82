#pragma once
#include "cfs/client/client.h"
#include "ha/core/model/env.h"

/**
 * ha_notice_add:
 * @node: this node
 *
 * If @commit fences a node or recovers a VM, adds a notice (notify/core/ha_notice.h) to @txn, so
 * that the decision is never committed without it. The file is new, so it needs no condition and
 * cannot make the update conflict.
 */
void ha_notice_add(CfsTxn *txn, const HaCommit *commit, const char *node);
