#pragma once
#include "storage/storage.h"
#include "sys/process.h"

/* Finds damage in the metadata of a qcow2 image. Other formats have none. */

/** damaged_has_bad_header: a quick test. QEMU would not open @volid for writing. */
bool damaged_has_bad_header(StorageSet *set, const char *volid);

/** damaged_is_image: reads all metadata of @volid.
 *  @limits: (nullable): as for storage_image_is_damaged(). Returns: false if that proves nothing */
bool damaged_is_image(StorageSet *set, const char *volid, const QRunOptions *limits);
