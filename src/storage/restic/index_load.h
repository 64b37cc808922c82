#pragma once
#include "storage/restic/core/index.h"
#include "storage/restic/repository.h"

/**
 * restic_index_load:
 * @damaged_files: (out) (optional): the number of index files that are damaged, and left out
 *
 * Loads all index files, and starts again if a prune replaces some meanwhile.
 * Errors: those of the backend, which prove no damage
 */
ResticBlobIndex *restic_index_load(const ResticRepository *repository, size_t *damaged_files,
                                   GError **error);

/** restic_index_add_unlisted: adds the packs that no index file lists, from their own headers.
 *  That costs a request for each. Errors: as above */
bool restic_index_add_unlisted(const ResticRepository *repository, ResticBlobIndex *index,
                               GError **error);
