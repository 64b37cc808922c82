#pragma once
#include "guest/disk/tracking.h"

/*
 * A backup's dirty bitmaps on their way to another node, as qcow2 images. In a live migration the
 * target records from before the VM runs there, under a temporary name. The source's bitmap arrives
 * after the switchover, and gets its name only together with that merge (B3).
 */

#define HANDOVER_MAX_BYTES ((size_t)160 << 20) /* the bitmap of 64 TiB has 128 MiB */

typedef struct {
    char *name;
    GBytes *image; /* NULL: nothing has changed */
    int64_t changed_bytes;
    char *mark; /* NULL: of a running VM; else that of the disk on the target (changes.h) */
} HandoverBitmap;
void handover_bitmap_free(HandoverBitmap *bitmap);

/* ------------------------------------------------------------------ the source */

/** handover_export: appends the bitmaps of @disk, which is not written any more, to @bitmaps. */
bool handover_export(Qmp *qmp, uint32_t vmid, const LiveDisk *disk, GPtrArray *bitmaps,
                     GError **error);

bool handover_has_saved(uint32_t vmid);

/** handover_read_saved: appends the saved bitmaps of @drive that hold for the image at @path as it
 *  is now. @mark_there: of an image on the target with the same content */
void handover_read_saved(uint32_t vmid, const char *drive, const char *path, const char *mark_there,
                         GPtrArray *bitmaps);

/* ------------------------------------------------------------------ the target */

/* @id: of the migration. @drive: as QEMU was started with it */
void handover_begin(Qmp *qmp, const char *id, const char *drive);
void handover_end(Qmp *qmp, const char *id, const char *drive);

/** handover_append: a piece of the next image. @offset 0 discards earlier pieces. */
bool handover_append(uint32_t vmid, const char *id, uint64_t offset, GBytes *piece, GError **error);

/** handover_merge: that image becomes the bitmap @name of the running VM. */
bool handover_merge(uint32_t vmid, const char *id, const char *name, GError **error);

/** handover_store: that image becomes a saved bitmap of the VM, which must stay stopped meanwhile.
 *  @changed_bytes: -1: there is no image, because nothing has changed */
bool handover_store(uint32_t vmid, const char *id, const char *name, const char *mark,
                    int64_t changed_bytes, GError **error);
