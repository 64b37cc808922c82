#pragma once
#include "storage/config/reports.h"
#include "storage/config/set.h"
#include "storage/core/volume_id.h"

/*
 * Storages as guests and commands use them. Definitions come from storage.cfg (storage/core), work
 * is done by the plugin of the type (plugins/plugin.h). A Storage is one consistent reading of
 * storage.cfg with this node's point of view; it goes stale, so open it for one piece of work.
 */
typedef struct Storage Storage; /* a storage of a StorageSet, usable here; borrowed from its set */

/** storage_get: Errors: "storage 'X' does not exist", "storage 'X' is disabled",
 *  "storage 'X' is not available on node 'N'", unsupported type. */
Storage *storage_get(StorageSet *set, const char *id, GError **error);

/** storage_of_volume: storage_get() for the storage of @volid.
 *  @id: (out) (transfer full): @volid, parsed; only on success */
Storage *storage_of_volume(StorageSet *set, const char *volid, VolumeId **id, GError **error);

/** storage_blame: prefixes @error with the storage, and adds Q_REASON_STORAGE_FAULT. Returns: false
 */
bool storage_blame(GError **error, const char *id);

/** storage_type_is_supported: storage.cfg may also have types that cannot be used, such as "pbs".
 */
bool storage_type_is_supported(const char *type);

typedef struct StoragePlugin StoragePlugin;
const StoragePlugin *storage_plugin_find(const char *type); /* or NULL */

/* All of these are borrowed from the set. */
const StoragePlugin *storage_plugin(const Storage *storage);
const QSection *storage_section(const Storage *storage);
StorageSet *storage_set_of(const Storage *storage);
const char *storage_id(const Storage *storage);
const char *storage_type(const Storage *storage);
/** storage_is_lost: this node's monitor says that it does not answer, or that the VMs' disks
 *  on it cannot be written. In the second case it is still readable. */
bool storage_is_lost(const Storage *storage);
bool storage_is_readable(const Storage *storage);
bool storage_is_shared(const Storage *storage);
bool storage_has_content(const Storage *storage, const char *content); /* "images", "iso", … */

/** storage_activate: makes it usable (idempotent); waits at most a few seconds. */
bool storage_activate(Storage *storage, GError **error);

/** storage_status: asks the storage itself, which may take as long as its server likes. */
void storage_status(Storage *storage, StorageStatus *status);

/** storage_status_known: what the node's monitor found in the last seconds; asks only where it has
 *  not said anything yet, and then within a few seconds. For whoever shows or chooses. */
void storage_status_known(Storage *storage, StorageStatus *status);

/** storage_is_thin: whether a new image of @format takes space only where it is written. */
bool storage_is_thin(const Storage *storage, const char *format);

/** storage_list: @content NULL: all; @vmid 0: all. (transfer full) (element-type StorageVolume) */
GPtrArray *storage_list(Storage *storage, const char *content, uint32_t vmid, GError **error);

/** storage_volume_stat: Errors: Q_ERROR_NOT_FOUND "volume 'V' does not exist" */
StorageVolume *storage_volume_stat(StorageSet *set, const char *volid, GError **error);

/** storage_open: makes a volume usable on this node, before QEMU opens it: some types map or mount
 * it (idempotent). A file on an untrusted storage is checked as in handle.h. */
bool storage_open(StorageSet *set, const char *volid, GError **error);

/** storage_open_base: (transfer full): the device of the LUN that the option `base` names */
char *storage_open_base(Storage *storage, GError **error);

/** storage_open_locks: whether storage_open() waits for a lock that storage_take() would break. */
bool storage_open_locks(const Storage *storage);

/** storage_take: whoever else may still write to a volume may not any more, and keeps nobody
 *  waiting for it. Only for its guest's start, which is on record: there is no other. */
bool storage_take(StorageSet *set, const char *volid, GError **error);

/** storage_path: (transfer full): where QEMU opens it; the volume need not exist. @format (out)
 *  (optional) (transfer full), @vmid, @content likewise. Absolute paths are returned as they are.
 */
char *storage_path(StorageSet *set, const char *volid, char **format, uint32_t *vmid,
                   char **content, GError **error);
