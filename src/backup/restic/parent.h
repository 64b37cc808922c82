#pragma once
#include "storage/restic/core/tree.h"
#include "storage/restic/repository.h"
#include "sys/paths.h"

/* The trees of the previous backup. They come from a cache on this node, checked by a MAC,
 * or from `restic cat blob`. The cache spares loading the repository's index. */

#define RESTIC_TREE_CACHE Q_STATE_DIR "/restic-trees"

typedef struct {
    ResticId id;
    GPtrArray *root;   /* ResticNode */
    GHashTable *disks; /* name of a directory -> its tree */
} ResticParent;

/** restic_parent_load: the caller holds a lock, and has seen a snapshot with the tree @id. The
 * cache then keeps only these trees of the repository. */
ResticParent *restic_parent_load(const ResticRepository *repository, const char *cache,
                                 const ResticId *id, GError **error);
void restic_parent_free(ResticParent *parent);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ResticParent, restic_parent_free)

/** restic_parent_disk: (nullable): the image of drive @key. @parent: (nullable) */
const ResticNode *restic_parent_disk(const ResticParent *parent, const char *key);

/** restic_tree_cache_store: a failure only slows down the next backup. */
void restic_tree_cache_store(const ResticRepository *repository, const char *cache,
                             const ResticId *id, const GPtrArray *tree);
