#pragma once
#include <glib.h>

/*
 * The difference between two versions of a file: the new one's length and hash, then pieces that
 * are either literal bytes or ranges of the old one.
 */

/** diff_make: both are at most TREE_FILE_MAX bytes. Returns: (transfer full) */
GBytes *diff_make(GBytes *old, GBytes *fresh);

/** diff_apply: Returns: (transfer full): NULL if @diff is malformed or was made from other content
 */
GBytes *diff_apply(GBytes *old, GBytes *diff);
