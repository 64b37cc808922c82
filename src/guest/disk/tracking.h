#pragma once
#include "guest/qemu/filter.h"
#include "guest/core/tracking_name.h"

/*
 * The dirty bitmaps of backups: in a running QEMU, and saved by changes.h while the VM is stopped.
 * Removing one is always safe, because it only costs a comparison.
 */

/** tracking_want: from now on, the VM's bitmaps are saved when it stops, and handed over when it
 *  migrates. @storage: a token */
void tracking_want(uint32_t vmid, const char *storage);

/** tracking_storages: (transfer full) (element-type utf8): the tokens of tracking_want(). Cheap. */
GPtrArray *tracking_storages(uint32_t vmid);
bool tracking_is_wanted(uint32_t vmid);

/** tracking_count: Returns: the dirty bytes that the bitmap had when @disk was read from QEMU, or
 *  -1 if there was no such bitmap, or it did not record. */
int64_t tracking_count(const LiveDisk *disk, const char *name);

/** tracking_names: (transfer container) (element-type utf8): all that tracking_count() knows */
GPtrArray *tracking_names(const LiveDisk *disk);

/** tracking_copy: adds the bitmap @to with the content of @from, or not at all. */
bool tracking_copy(Qmp *qmp, const LiveDisk *disk, const char *from, const char *to,
                   GError **error);

typedef bool (*TrackingFilter)(const TrackingName *name, gconstpointer data);

/* These remove the bitmaps that @is_stale selects. */
void tracking_remove_live(Qmp *qmp, const LiveDisk *disk, TrackingFilter is_stale,
                          gconstpointer data);
void tracking_remove_saved(uint32_t vmid, TrackingFilter is_stale, gconstpointer data);

/** tracking_remove_temporary: those that an interrupted backup or migration has left. */
void tracking_remove_temporary(Qmp *qmp, const LiveDisk *disk);

/** tracking_forget: undoes tracking_want(), and removes the saved bitmaps of @storage.
 *  @storage: NULL for all */
void tracking_forget(uint32_t vmid, const char *storage);
