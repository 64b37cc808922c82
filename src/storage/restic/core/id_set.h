#pragma once
#include "storage/restic/core/crypto.h"

/* Finds an ID in a chunk list, with 8 bytes for each entry. A GHashTable needs three times that. */
typedef struct ResticIdSet ResticIdSet;

/** restic_id_set_new: @ids: must outlive the set, and stay unchanged */
ResticIdSet *restic_id_set_new(const ResticId *ids, size_t count);
void restic_id_set_free(ResticIdSet *set);

const ResticId *restic_id_set_list(const ResticIdSet *set); /* its @ids */
bool restic_id_set_has(const ResticIdSet *set, const ResticId *id);
