#pragma once
#include "storage/core/media.h"
#include "storage/storage.h"

/* The identity of a storage (core/media.h), as commands use it. storage_activate() enforces it. */

/** storage_batch_begin: until storage_batch_end(), each storage of @set is activated only once. It
 * is for a short loop over a VM's volumes. */
void storage_batch_begin(StorageSet *set);
void storage_batch_end(StorageSet *set);

/** storage_activate_attached: storage_activate() without opening a base, and also if it is lost */
[[nodiscard]] bool storage_activate_attached(Storage *storage, GError **error);

/** storage_has_identity: it has a mark, or is a pool with an ID */
bool storage_has_identity(const Storage *storage);

/** storage_last_verdict: of the latest activation; MEDIUM_EXPECTED if that did not get so far */
MediumVerdict storage_last_verdict(const Storage *storage);
MediumVerdict storage_known_verdict(const Storage *storage); /* by this node's monitor */

/** storage_check_medium: fails if the volume @volid may exist although this node does not see it:
 *  its storage is on another medium, or is a directory that may be an empty mount point. */
[[nodiscard]] bool storage_check_medium(StorageSet *set, const char *volid, GError **error);

/** storage_check_mounted: fails if this node has had a file system mounted at the storage, or at
 * its directory for @content, and does not have it now. Only "images" makes a storage inactive. */
[[nodiscard]] bool storage_check_mounted(Storage *storage, const char *content, GError **error);

/** storage_is_same_on: the marks show that two nodes have the same medium, whatever `shared` is.
 *  @name: the ID of a storage or volume. @other: (nullable): NULL for any other node */
[[nodiscard]] bool storage_is_same_on(StorageSet *set, const char *name, const char *node,
                                      const char *other);

/** storage_adopt: marks what is at the storage's path, and records it as this node's medium.
 *  @force: also if a file system or share seems to be missing there */
[[nodiscard]] bool storage_adopt(Storage *storage, CfsClient *cfs, bool force, GError **error);

/** storage_media_change: adds to @txn that @change, as of cfs_modify(), rewrites the file. */
[[nodiscard]] bool storage_media_change(CfsClient *cfs, CfsTxn *txn, CfsChangeFunc change,
                                        gpointer data, GError **error);

/** storage_media_forget_node: as storage_media_without_node() */
[[nodiscard]] bool storage_media_forget_node(CfsClient *cfs, const char *node, bool keeps_disks,
                                             GError **error);
