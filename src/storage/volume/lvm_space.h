#pragma once
#include "storage/storage.h"

/*
 * The free extents of a volume group hold the data of deleted disks. New space on thick LVM is
 * therefore zeroed before a disk gets it: in a scratch volume "zeroing.NODE.N", without the
 * storage's lock. Under the lock, the scratch volume is then removed, and the disk is created on
 * exactly its extents, or extended by them. So an interruption leaves no half-zeroed disk, and
 * nothing that a start, a rescan or another node has to know about.
 *
 * Only NODE removes a scratch volume, because no other node can tell that its writes have stopped.
 */
typedef struct LvmSpace LvmSpace;

/** lvm_space_is_needed: whether @storage is thick LVM, which all but the next two functions
 * require. */
bool lvm_space_is_needed(const Storage *storage);

/** lvm_space_sweep: removes the scratch volumes that killed processes of this node have left. */
void lvm_space_sweep(const Storage *storage, CfsClient *cfs);

/** lvm_space_explain_full: adds to a Q_ERROR_FULL which scratch volumes take the room. */
void lvm_space_explain_full(const Storage *storage, GError **error);

/** lvm_space_new: (transfer full): zeroed extents for a new volume. Checks @name (nullable) and
 *  @format first. @storage and @cfs must outlive the result. */
LvmSpace *lvm_space_new(const Storage *storage, CfsClient *cfs, uint32_t vmid, const char *name,
                        const char *format, uint64_t size_bytes, GError **error);

/** lvm_space_reserve: (transfer full): as the plugin's reserve(), under the storage's lock. */
char *lvm_space_reserve(LvmSpace *space, uint32_t vmid, const char *name, GError **error);

/** lvm_space_free: frees extents that no volume has got, for which it takes the storage's lock. */
void lvm_space_free(LvmSpace *space);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(LvmSpace, lvm_space_free)

/** lvm_space_grow: extends the volume @name by zeroed extents. Takes the storage's lock itself. */
[[nodiscard]] bool lvm_space_grow(const Storage *storage, CfsClient *cfs, const char *name,
                                  uint64_t from_bytes, uint64_t to_bytes, GError **error);

/** lvm_space_zero_tail: zeroes what a copy of about @size_bytes leaves of the new, open volume
 *  @name: its last MiB, and the rounding up to an extent. */
[[nodiscard]] bool lvm_space_zero_tail(const Storage *storage, const char *name,
                                       uint64_t size_bytes, GError **error);
