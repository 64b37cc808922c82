#pragma once
#include "storage/storage.h"

typedef void (*StorageReserved)(const char *volid, gpointer data);

/**
 * storage_alloc_noted:
 * @on_reserved: (nullable): called once the volume has its name, outside the storage's lock and
 * before the image is written or its device is awaited. The allocation can still fail after that.
 *
 * As storage_alloc(), for a caller that must find the volume again if it is killed meanwhile.
 */
char *storage_alloc_noted(StorageSet *set, CfsClient *cfs, const char *id, uint32_t vmid,
                          const char *name, const char *format, uint64_t size_bytes,
                          StorageReserved on_reserved, gpointer data, GError **error);
