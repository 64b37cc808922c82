#pragma once
#include "storage/restic/core/index.h"
#include "storage/restic/repository.h"

/*
 * Loads blobs from their packs, and checks the MAC and the SHA-256 of each. For several threads.
 *
 * Q_ERROR_INVALID means that no copy in @index is readable. That is damage only if @index is still
 * current and the storage is present. It has Q_REASON_MISSING_OBJECT unless a pack has wrong
 * bytes. Every other error is an outage.
 */

/** restic_blob_load: (transfer full) */
GBytes *restic_blob_load(const ResticRepository *repository, const ResticBlobIndex *index,
                         ResticBlobType type, const ResticId *id, GError **error);

/**
 * restic_blobs_load:
 * @contents: (inout) (transfer full): for each of @ids. Those that are NULL are loaded.
 *
 * Loads data blobs, adjacent ones with one request. After Q_ERROR_INVALID, exactly the unreadable
 * ones are NULL.
 */
bool restic_blobs_load(const ResticRepository *repository, const ResticBlobIndex *index,
                       const ResticId *ids, size_t count, GBytes **contents, GError **error);
