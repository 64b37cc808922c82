#pragma once
#include "guest/config/call.h"
#include "guest/config/file.h"
#include "guest/core/qemu_args.h"
#include "guest/core/volumes.h"
#include "storage/storage.h"

/* Volumes of guests: found for a start, made for a configuration, freed with it. */

/** guest_disks_open: activates the storages and finds every volume of @section.
 *  Returns: (transfer full): drive id -> GuestVolume; NULL with an error that names the drive */
GHashTable *guest_disks_open(StorageSet *set, const GuestSection *section, GError **error);

/** guest_disks_open_unlocked: the same, but a volume whose opening takes a lock is only named, and
 *  marked as `deferred`. */
GHashTable *guest_disks_open_unlocked(StorageSet *set, const GuestSection *section, GError **error);

/** guest_disks_describe: the same for showcmd: volumes need not exist, nothing is activated. */
GHashTable *guest_disks_describe(StorageSet *set, const GuestSection *section, GError **error);

/**
 * guest_disk_prepare:
 * @value: of a drive as the user gave it: "local:4" makes a volume of 4 GiB
 * @made: volumes that were made are added, so that a failure later can free them
 *
 * Returns: (transfer full): the value for the configuration, with the volume's real size
 */
char *guest_disk_prepare(StorageSet *set, const GuestCall *call, const char *id, const char *value,
                         GPtrArray *made, GError **error);

/**
 * guest_disks_fit_ha: whether a guest may be put under HA as its disks are (S30): what goes through
 * a node's page cache to a shared disk is written after the guest's death. A stopped VM always may,
 * because HA starts it with a safe mode. Errors: names the drive.
 */
bool guest_disks_fit_ha(CfsClient *cfs, StorageSet *set, uint32_t vmid, const GuestSection *section,
                        GError **error);

/** guest_disk_check: what guest_disk_prepare() would refuse, without making anything. */
[[nodiscard]] bool guest_disk_check(StorageSet *set, const char *id, const char *value,
                                    GError **error);

/** guest_disks_free: deletes volumes that nothing uses (guest/volume/release.h); each failure is
 * logged, none stops the others. Returns: the number of those left */
int guest_disks_free(StorageSet *set, CfsClient *cfs, GPtrArray *volumes,
                     void (*say)(const char *line, gpointer data), gpointer data);

/** guest_disks_check_drop: before @config of VM @vmid is written: no other VM uses @volumes, which
 *  it has ceased to name, or a volume that a pending deletion will free. */
[[nodiscard]] bool guest_disks_check_drop(StorageSet *set, CfsClient *cfs, uint32_t vmid,
                                          const GuestConfig *config, GPtrArray *volumes,
                                          GError **error);

/**
 * guest_disk_named:
 * @unused: also as an unused disk
 *
 * One image can have several ids: two storages with the same folder, a path, a linked clone that
 * was copied without its base.
 *
 * Returns: (transfer full): the one by which @config names what @volid is, or NULL
 */
char *guest_disk_named(StorageSet *set, const GuestConfig *config, const char *volid, bool unused);

/** guest_cloudinit_volume: (transfer full): the ID of a VM's cloud-init image on @storage.
 *  @format: ignored on block storages */
char *guest_cloudinit_volume(const Storage *storage, uint32_t vmid, const char *format);

/** guest_find_base: (transfer full) (nullable): the base volume that an interrupted conversion has
 *  made of @volume. */
char *guest_find_base(StorageSet *set, const char *volume);

/** guest_disks_answer: QEMU asks the servers of all its disks and CDs before it tells of one, and
 * the guest stands still until they answer. Errors: one of them is known not to */
bool guest_disks_answer(StorageSet *set, const GuestSection *section, GError **error);
