#pragma once
#include "storage/storage.h"

/*
 * The real object behind a volume ID or an absolute path, as this node sees it. One object can have
 * many IDs: two storages on one directory, dataset, volume group or export; links; a path; a linked
 * clone with or without its base in front.
 */
typedef struct VolumeIdentity VolumeIdentity;

/* Resolves IDs for one piece of work. A file system that does not respond costs one timeout, and
 * its volumes are then compared by name only. Runs no command and activates nothing. */
typedef struct VolumeResolver VolumeResolver;

VolumeResolver *volume_resolver_new(StorageSet *set); /* @set must outlive it */
void volume_resolver_free(VolumeResolver *resolver);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(VolumeResolver, volume_resolver_free)

/** volume_resolve: @volid: the volume need not exist, and its storage may be disabled or undefined.
 *  Returns: (transfer none): never NULL; valid as long as @resolver */
const VolumeIdentity *volume_resolve(VolumeResolver *resolver, const char *volid);

/** volume_resolve_all: resolves @volids (element-type utf8) in advance, in batches. */
void volume_resolve_all(VolumeResolver *resolver, GPtrArray *volids);

/** volume_identity_timed_out: its file system did not respond, so links to it are not detected. */
bool volume_identity_timed_out(const VolumeIdentity *identity);

/** volume_identity_overlaps: @other is the same object as @volume, or a file inside it. */
bool volume_identity_overlaps(const VolumeIdentity *volume, const VolumeIdentity *other);

/** volume_is_shared: other nodes reach the same object: the storage of @volid is shared, or it is
 *  another name for a shared storage of this node. */
bool volume_is_shared(VolumeResolver *resolver, const char *volid);

/** volume_path_is_shared: the same for an absolute path: it is on a shared storage or a network
 *  file system. */
bool volume_path_is_shared(VolumeResolver *resolver, const char *path);

/** volume_identity_owners: (transfer full) (element-type uint32_t): the VMs that its names say it
 *  belongs to; only 0 if there is none. */
GArray *volume_identity_owners(const VolumeIdentity *identity);

/** volume_identities_are_other_luns: their WWIDs differ, even if their LUN numbers are equal. */
bool volume_identities_are_other_luns(const VolumeIdentity *one, const VolumeIdentity *other);
