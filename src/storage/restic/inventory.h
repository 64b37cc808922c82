#pragma once
#include "storage/restic/core/comparison.h"
#include "storage/restic/core/index.h"
#include "storage/restic/shared_lock.h"

/*
 * What a repository really holds: its index, compared with the server's listing of its packs.
 * An error of these functions is an outage, and proves no damage, unless its code is named.
 */

/* ---- The short proof: the listing is the same as when a backup was found complete. */

#define RESTIC_TAG_FILES "files" /* that digest, combined with the snapshot's tree */

/* A digest covers the names and sizes of all indexes and packs, in any order. */
void restic_files_add(ResticId *digest, const ResticListed *file); /* as if it had been listed */
void restic_files_merge(ResticId *digest, const ResticId *other);
void restic_files_tag(ResticSnapshot *snapshot, const ResticId *digest);

/** restic_files_are_unchanged: @digest: (out). @are_unchanged: (out): since @snapshot (nullable)
 *  was written, and no snapshot file is damaged */
[[nodiscard]] bool restic_files_are_unchanged(const ResticRepository *repository,
                                              const ResticSnapshot *snapshot, ResticId *digest,
                                              bool *are_unchanged, GError **error);

/* ---- The long proof, which loads the index. */

typedef struct {
    const ResticRepository *repository;
    ResticBlobIndex *index;
    GArray *index_files, *packs; /* ResticListed */
    GArray *damaged_snapshots;   /* ResticId */
    uint8_t *is_stored;          /* for each pack of @index: it is listed with its size */
    size_t lost_packs, damaged_indexes;
    ResticId digest;

    char *loss;             /* (nullable): what was damaged before the repair, for a message */
    uint32_t adopted_packs; /* that the repair has added to the index */
} ResticInventory;

/**
 * restic_inventory_take:
 * @lock: (nullable): without it nothing is repaired
 *
 * Adds to the index the packs that it lacks, such as those of an interrupted backup. If the storage
 * allows deleting and @lock is the only one, it also removes lost packs from the index, and deletes
 * unreadable index and snapshot files. Stock restic fails on each of those.
 */
ResticInventory *restic_inventory_take(const ResticRepository *repository, ResticLock *lock,
                                       GError **error);
void restic_inventory_free(ResticInventory *inventory); /* NULL is fine */
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ResticInventory, restic_inventory_free)

/** restic_inventory_check_sound: Errors: Q_ERROR_INVALID if damage remains, so that stock restic
 *  might not restore even a new backup */
[[nodiscard]] bool restic_inventory_check_sound(const ResticInventory *inventory, GError **error);

/** restic_inventory_check_present: call it after something was missing. A directory whose file
 *  system is not mounted looks empty. */
[[nodiscard]] bool restic_inventory_check_present(const ResticRepository *repository,
                                                  GError **error);

/** restic_inventory_has: in a pack that is stored. For any thread. */
bool restic_inventory_has(const ResticInventory *inventory, ResticBlobType type,
                          const ResticId *id);

/** restic_inventory_read_packs: compares each pack of the parts in the bit mask @parts with its
 *  name, as `restic check` divides them into @part_count. Errors: Q_ERROR_INVALID if one differs */
[[nodiscard]] bool restic_inventory_read_packs(const ResticInventory *inventory, uint32_t parts,
                                               int part_count, GError **error);

/** restic_inventory_remove_corrupt: reads all packs, and deletes the corrupt ones after storing
 *  their readable blobs again. The next inventory repairs the index. @lock: the only one */
[[nodiscard]] bool restic_inventory_remove_corrupt(ResticInventory *inventory, ResticLock *lock,
                                                   GError **error);
