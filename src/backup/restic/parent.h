#pragma once
#include "storage/restic/core/tree.h"
#include "storage/restic/inventory.h"
#include "sys/paths.h"

/* The trees of the previous backup. They come from a cache on this node, checked by a MAC,
 * or from the repository. The cache spares loading its index. */

#define RESTIC_TREE_CACHE Q_STATE_DIR "/restic-trees"

typedef struct {
    ResticId id;
    GPtrArray *root;                  /* ResticNode */
    GHashTable *disks;                /* name of a directory -> its tree */
    const ResticInventory *inventory; /* (nullable): NULL if the backup is known to be complete */
} ResticParent;

/** restic_parent_load: the caller holds a lock, and has seen a snapshot with the tree @id. The
 * cache then keeps only these trees of the repository. @inventory: (nullable): must outlive it */
ResticParent *restic_parent_load(const ResticRepository *repository,
                                 const ResticInventory *inventory, const char *cache,
                                 const ResticId *id, GError **error);
void restic_parent_free(ResticParent *parent);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ResticParent, restic_parent_free)

/** restic_parent_disk: (nullable): the image of drive @key. @parent: (nullable) */
const ResticNode *restic_parent_disk(const ResticParent *parent, const char *key);

/** restic_parent_lacks: whether the repository has lost the chunk @index of one of its images */
bool restic_parent_lacks(const ResticParent *parent, const ResticNode *image, size_t index);

/** restic_tree_cache_store: a failure only slows down the next backup. */
void restic_tree_cache_store(const ResticRepository *repository, const char *cache,
                             const ResticId *id, const GPtrArray *tree);
