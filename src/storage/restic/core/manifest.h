#pragma once
#include "base/json.h"

/* The file manifest.json of a backup: what a restore needs besides the VM's configuration. */

#define RESTIC_MANIFEST_NAME "manifest.json"
#define RESTIC_DISK_NAME "disk.raw"

enum { RESTIC_SMALL_CHUNK_BYTES = 1 << 20, RESTIC_LARGE_CHUNK_BYTES = 4 << 20 };

#define RESTIC_DISK_MAX_BYTES (UINT64_C(64) << 40)

typedef struct {
    char *key; /* "scsi0", which is also its directory */
    uint64_t size_bytes;
    uint32_t chunk_bytes;
    uint8_t *data_map; /* a bit for each entry of the chunk list; clear if the chunk is zero */
} ResticDisk;

/** restic_chunk_bytes: for the first backup of a disk */
uint32_t restic_chunk_bytes(uint64_t size_bytes);
size_t restic_chunk_count(uint64_t size_bytes, uint32_t chunk_bytes);

size_t restic_disk_chunks(const ResticDisk *disk);
size_t restic_disk_chunk_length(const ResticDisk *disk, size_t index); /* the last may be short */
bool restic_disk_has_data(const ResticDisk *disk, size_t index);
void restic_disk_mark_data(ResticDisk *disk, size_t index);

GPtrArray *restic_manifest_new(void); /* (transfer full) (element-type ResticDisk) */

/** restic_manifest_add: (transfer none): a disk without data */
ResticDisk *restic_manifest_add(GPtrArray *disks, const char *key, uint64_t size_bytes,
                                uint32_t chunk_bytes);

/** restic_manifest_text: (transfer full). @startup: (nullable): the VM's option of that name */
char *restic_manifest_text(const GPtrArray *disks, const char *startup);

/** restic_manifest_parse: as restic_manifest_new(), from untrusted text.
 *  Errors: Q_ERROR_INVALID; Q_ERROR_UNSUPPORTED for a later version */
GPtrArray *restic_manifest_parse(GBytes *text, GError **error);
