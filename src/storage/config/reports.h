#pragma once
#include <glib.h>
#include <stdint.h>

/* What a plugin reports about a storage and its volumes. */

typedef struct {
    bool active;
    bool is_read_only; /* only from storage_status_known() */
    uint64_t total_bytes, used_bytes, avail_bytes;
    char *why;            /* not active: the reason */
    int64_t lost_since_s; /* not active: wall clock; 0: not known */
} StorageStatus;
void storage_status_clear(StorageStatus *status);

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
