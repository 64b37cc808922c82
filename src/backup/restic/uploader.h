#pragma once
#include "storage/restic/core/tree.h"
#include "storage/restic/inventory.h"

/* Stores blobs that the repository does not have yet: it seals them, fills packs, and lists each
 * pack in an index once the pack is durable (B1). Any thread may call it. */
typedef struct ResticUploader ResticUploader;

/** restic_uploader_new: it writes only while @lock holds (B5). @inventory: (nullable): the
 *  repository has its blobs. All must outlive the uploader. */
ResticUploader *restic_uploader_new(const ResticRepository *repository, ResticLock *lock,
                                    const ResticInventory *inventory);
void restic_uploader_free(ResticUploader *uploader);

/** restic_uploader_know: the repository has this blob. @id: must outlive @uploader */
void restic_uploader_know(ResticUploader *uploader, ResticBlobType type, const ResticId *id);

/** restic_uploader_know_chunks: likewise for a chunk list, while no other thread uses @uploader */
void restic_uploader_know_chunks(ResticUploader *uploader, const ResticId *ids, size_t count);
void restic_uploader_forget_chunks(ResticUploader *uploader, const ResticId *ids); /* likewise */

/** restic_uploader_add: @sealer: of this thread. @id: of @bytes; must outlive @uploader. After a
 *  failure, @uploader can only be freed. */
bool restic_uploader_add(ResticUploader *uploader, ResticSealer *sealer, ResticBlobType type,
                         const ResticId *id, const void *bytes, size_t length,
                         GError **error) Q_MUST_CHECK;

/** restic_uploader_add_tree: when no other call is running. @id: (out): must outlive @uploader */
bool restic_uploader_add_tree(ResticUploader *uploader, GPtrArray *tree, ResticId *id,
                              GError **error) Q_MUST_CHECK;

/** restic_uploader_flush: when no other call is running. All blobs are then durable and indexed. */
bool restic_uploader_flush(ResticUploader *uploader, GError **error) Q_MUST_CHECK;

uint64_t restic_uploader_stored_bytes(const ResticUploader *uploader); /* of its packs */
ResticId restic_uploader_digest(const ResticUploader *uploader); /* of all files that it wrote */
