#pragma once
#include "guest/qemu/changes.h"

/* The files and QMP commands of changes.c, for the dirty bitmaps of backups. */

#define CHANGES_TRACKED "tracked-" /* an empty file for each storage that has a backup's bitmap */

typedef struct {
    const char *node, *name;
} ChangesBitmap;

char *changes_directory(uint32_t vmid); /* (transfer full) */

/** changes_path: (transfer full). @changed_bytes: -1: an empty file, because nothing has changed */
char *changes_path(uint32_t vmid, const char *name, const char *mark, int64_t changed_bytes);

/** changes_unite: adds the recording bitmap @made as the union of @from and @also (both nullable),
 *  in one transaction. */
bool changes_unite(Qmp *qmp, const ChangesBitmap *made, const ChangesBitmap *from,
                   const ChangesBitmap *also, GError **error);

/** changes_save: writes @bitmap, of a disk of @size_bytes, to a new qcow2 image at @path. */
bool changes_save(Qmp *qmp, const ChangesBitmap *bitmap, int64_t size_bytes, const char *path,
                  GError **error);

/** changes_load: adds @made from such an image, united with @also (nullable). */
bool changes_load(Qmp *qmp, const ChangesBitmap *made, const char *path, const ChangesBitmap *also,
                  GError **error);
