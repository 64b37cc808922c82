#pragma once
#include "storage/volume/claims.h"

/* Drives that break D5 together: of VMs that an older release has started, or that could not run at
 * the same time. */

typedef void (*ClaimConflictFunc)(const ClaimHolder *one, const ClaimHolder *other, gpointer data);

/** claim_conflicts_find: calls @found once for each such pair of @holders (element-type
 *  ClaimHolder), all of which need a node. @view needs no cluster. */
void claim_conflicts_find(ClaimView *view, const GPtrArray *holders, ClaimConflictFunc found,
                          gpointer data);
