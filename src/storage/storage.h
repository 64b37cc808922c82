#pragma once
#include "cfs/client/client.h"
#include "storage/core/storage_cfg.h"

/*
 * Storages as guests and commands use them. Definitions come from storage.cfg (storage/core), work
 * is done by the plugin of the type (storage/plugin.h). A Storage is one consistent reading of
 * storage.cfg with this node's point of view; it goes stale, so open it for one piece of work.
 */
typedef struct StorageSet StorageSet; /* all of storage.cfg */
typedef struct Storage Storage;       /* one of them, usable here; borrowed from its set */

/** storage_set_read: reads storage.cfg; `local` is always in it. */
StorageSet *storage_set_read(CfsClient *cfs, GError **error);
/** storage_set_parse: the same from a text, as @node sees it. @text NULL: no file. */
StorageSet *storage_set_parse(const char *text, const char *node);
void storage_set_free(StorageSet *set);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(StorageSet, storage_set_free)

const StorageConfig *storage_set_config(const StorageSet *set); /* borrowed */
GPtrArray *storage_set_ids(StorageSet *set); /* const char *, sorted; container to free */
const QSection *storage_set_section(StorageSet *set, const char *id,
                                    GError **error); /* also of disabled ones */
bool storage_volume_is_local(StorageSet *set,
                             const char *volid); /* false: or its storage is unknown */

/** storage_get: Errors: "storage 'X' does not exist", "storage 'X' is disabled",
 *  "storage 'X' is not available on node 'N'", unsupported type. */
Storage *storage_get(StorageSet *set, const char *id, GError **error);

/** storage_available_on: whether a guest with a disk on @id could run on @node, by configuration.
 */
bool storage_available_on(StorageSet *set, const char *id, const char *node, GError **error);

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

typedef struct {
    bool active;
    bool is_read_only; /* only from storage_status_known() */
    uint64_t total_bytes, used_bytes, avail_bytes;
    char *why;            /* not active: the reason */
    int64_t lost_since_s; /* not active: wall clock; 0: not known */
} StorageStatus;
void storage_status_clear(StorageStatus *status);

/** storage_status: asks the storage itself, which may take as long as its server likes. */
void storage_status(Storage *storage, StorageStatus *status);

/** storage_status_known: what the node's monitor found in the last seconds; asks only where it has
 *  not said anything yet, and then within a few seconds. For whoever shows or chooses. */
void storage_status_known(Storage *storage, StorageStatus *status);

/** storage_is_thin: whether a new image of @format takes space only where it is written. */
bool storage_is_thin(const Storage *storage, const char *format);

typedef struct {
    char *volid; /* "local:100/vm-100-disk-0.qcow2" */
    char *content;
    char *format;
    uint32_t vmid; /* owner; 0: none */
    uint64_t size_bytes, used_bytes;
    uint64_t reserved_bytes; /* the part of @used_bytes that is only reserved (thick zvols) */
    int64_t ctime_s;
    char *parent; /* backing volume, or NULL */
    char *notes;  /* of a backup, or NULL */
    bool is_protected;
} StorageVolume;
void storage_volume_free(StorageVolume *volume);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(StorageVolume, storage_volume_free)

/** storage_list: @content NULL: all; @vmid 0: all. (transfer full) (element-type StorageVolume) */
GPtrArray *storage_list(Storage *storage, const char *content, uint32_t vmid, GError **error);

/** storage_volume_stat: Errors: Q_ERROR_NOT_FOUND "volume 'V' does not exist" */
StorageVolume *storage_volume_stat(StorageSet *set, const char *volid, GError **error);

/** storage_open: makes a volume usable on this node, before QEMU opens it: some types map or mount
 * it (idempotent). A file on an untrusted storage is checked as in handle.h. */
bool storage_open(StorageSet *set, const char *volid, GError **error);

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

/** storage_check_makes_images: whether storage_alloc() can make images on @id, on any node. */
[[nodiscard]] bool storage_check_makes_images(StorageSet *set, const char *id, GError **error);

/**
 * storage_alloc:
 * @name: (nullable): NULL: the lowest free "vm-VMID-disk-N"
 * @format: (nullable): NULL: the storage's default
 *
 * Under the storage's lock (a cfs lease if shared). Refused before anything is made if the file
 * system has no room for the image.
 *
 * Returns: (transfer full): the volume id
 */
char *storage_alloc(StorageSet *set, CfsClient *cfs, const char *id, uint32_t vmid,
                    const char *name, const char *format, uint64_t size_bytes, GError **error);

/** storage_alloc_replica: likewise, and @name may be that of a template's base image. */
char *storage_alloc_replica(StorageSet *set, CfsClient *cfs, const char *id, uint32_t vmid,
                            const char *name, const char *format, uint64_t size_bytes,
                            GError **error);

/** storage_free: deletes one volume. Q_ERROR_NOT_FOUND if it is not there; refuses what it does not
 *  understand as a volume of this storage. */
bool storage_free(StorageSet *set, CfsClient *cfs, const char *volid, GError **error);
