#pragma once
#include <glib.h>

/*
 * The name of a backup's dirty bitmap, "b-DRIVE-TREE-STORAGE", states what the bitmap means: the
 * disk differs from DRIVE in the backup with that tree only in the marked blocks (B2).
 */

#define TRACKING_PREFIX "b-"
#define TRACKING_NAME_PATTERN "b-[a-z]{1,16}[0-9]{1,3}-[0-9a-f]{64}-[A-Za-z0-9_-]{1,40}"

/* Bitmaps with this prefix state nothing yet. They are never saved or handed over. */
#define TRACKING_TEMPORARY "backup-"
#define TRACKING_NEXT TRACKING_TEMPORARY "next"     /* records from before a capture */
#define TRACKING_FROZEN TRACKING_TEMPORARY "frozen" /* the changes that a backup reads */

typedef struct {
    char drive[20];
    char tree[65];
    char storage[41]; /* from tracking_storage_token() */
} TrackingName;

/** tracking_storage_token: (transfer full): @id, or a hash if that cannot be part of a file name */
char *tracking_storage_token(const char *id);

char *tracking_name_text(const char *drive, const char *tree,
                         const char *storage_token); /* (transfer full) */

/** tracking_name_parse: @text may come from a confined QEMU. @name: (out) (optional) */
bool tracking_name_parse(const char *text, TrackingName *name);
