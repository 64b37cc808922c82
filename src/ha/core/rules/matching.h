#pragma once
#include <glib.h>

/**
 * ha_matching_shortage:
 * @allowed: @count rows of @nodes values: whether that item may use that node
 *
 * Items that are kept separate need a node each. Counting nodes is not enough to tell: two items
 * that may only use the same node are one too many, however many nodes the others have.
 *
 * Returns: how many items remain without a node in a maximum matching
 */
guint ha_matching_shortage(const bool *allowed, guint count, guint nodes);
