#pragma once
#include "storage/restic/core/listing.h"

/* A node's copies of the snapshot and index files, which never change. They stay encrypted, in a
 * directory that only root can read. A copy is used only for a file that the storage lists with
 * the same size and stamp, so the cache hides no loss. Every failure is a miss. */
typedef struct ResticFileCache ResticFileCache;

constexpr uint64_t RESTIC_FILE_CACHE_BYTES = 1 << 30;

/**
 * restic_file_cache_open:
 * @directory: (nullable): NULL caches nothing
 * @key: names the storage, the repository and the type of its files
 * @listing: (element-type ResticListed): sorted; must outlive the result
 * @max_bytes: of the whole directory; the keys that were used least recently are removed
 */
ResticFileCache *restic_file_cache_open(const char *directory, const char *key,
                                        const GArray *listing, uint64_t max_bytes);
void restic_file_cache_free(ResticFileCache *cache);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ResticFileCache, restic_file_cache_free)

/** restic_file_cache_get: (transfer full) (nullable): its hash is checked. @index: in the listing
 */
GBytes *restic_file_cache_get(const ResticFileCache *cache, guint index);

/** restic_file_cache_put: @content: (nullable) */
void restic_file_cache_put(ResticFileCache *cache, guint index, GBytes *content);

/** restic_file_cache_save: stores what was put, and in time drops the files that are not listed */
void restic_file_cache_save(ResticFileCache *cache);
