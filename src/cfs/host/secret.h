#pragma once
#include "cfs/core/tree.h"

/*
 * Secrets outside priv/. Their places and modes are published, and the modes let group www-data
 * read; but quorate-proxyd, which has that group and talks to strangers, needs none of them but the
 * key of CSRF tokens and the keys of its own node. So only root gets the others, whatever stat
 * says.
 */

/** cfs_secret_is_roots: whether @entry of @tree, or one that was there, is refused to all others
 *  on @node. Goes by name and by content, so that copies and files on their way count too. */
bool cfs_secret_is_roots(const Tree *tree, const TreeEntry *entry, const char *node);
