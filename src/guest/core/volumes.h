#pragma once
#include "guest/core/pending.h"

/* Where a configuration names a volume, and what changes when the volume does. */

/** guest_volume_of: (transfer full): the volume of drive, EFI, TPM or unused disk @key, or NULL */
char *guest_volume_of(const GuestSection *section, const char *key);

/**
 * guest_volume_moved: @key has another volume now: @volume with @size_bytes (0: as it was). Also in
 * what waits for the next start, which would otherwise bring the old one back.
 */
void guest_volume_moved(GuestConfig *config, const char *key, const char *volume,
                        uint64_t size_bytes);

/** guest_volumes_renamed: @names: (nullable): "OLD=NEW OLD=NEW": wherever OLD is named, also in
 * what waits for the next start and in snapshots. */
void guest_volumes_renamed(GuestConfig *config, const char *names);

/**
 * guest_storage_there:
 * @pairs: (nullable): of `--targetstorage`: "S": all to S; "A:B,C:D"; "1" or NULL: the same
 *
 * Returns: (transfer full): the storage that has on the target what @storage has here
 */
char *guest_storage_there(const char *pairs, const char *storage);

/** guest_volume_forget: removes every key that names @volume, also from pending changes and
 *  snapshots. The volume itself is left alone. */
void guest_volume_forget(GuestConfig *config, const char *volume);

/** guest_volume_in_snapshots: whether a snapshot's configuration names @volume. */
bool guest_volume_in_snapshots(const GuestConfig *config, const char *volume);

/** guest_volume_use: (transfer full): what needs @volume: "scsi0", "scsi1 (pending)", "snapshot
 * one"; NULL: nothing does, though it may be an unused disk */
char *guest_volume_use(const GuestConfig *config, const char *volume);

/** guest_volume_is_cloudinit: by the volume's own name, whatever its storage or base is called. */
bool guest_volume_is_cloudinit(const char *volume);

/** guest_volume_is_internal: a cloud-init image, saved memory, or a disk that replication has set
 *  aside: not a disk to attach. */
bool guest_volume_is_internal(const char *volume);

/** guest_volume_is_exclusive: whether nobody but guest @vmid has any business writing the volume of
 *  @key: it is its own, it writes it, and it is not said to be shared with others. */
bool guest_volume_is_exclusive(const GuestSection *section, const char *key, uint32_t vmid);

/** guest_disks_owned: (transfer full) (element-type utf8): every volume in all sections of @config
 *  that belongs to @vmid, each once */
GPtrArray *guest_disks_owned(const GuestConfig *config, uint32_t vmid);
