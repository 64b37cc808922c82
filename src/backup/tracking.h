#pragma once
#include "backup/log.h"
#include "guest/qemu/filter.h"

/*
 * The dirty bitmaps of one backup to a restic storage, in the worker; see docs/internals/restic.md.
 *
 * The parent's bitmap is never changed: the helper reads a frozen copy, and a second bitmap records
 * from before the capture (B3). So a backup can fail or be killed at any point, and the next one is
 * incremental from whichever snapshot is the newest. No call fails: the helper then compares (B2).
 */
typedef struct BackupTracking BackupTracking;

/** backup_tracking_new: @request: borrowed; with the result of restic_step_prepare() */
BackupTracking *backup_tracking_new(uint32_t vmid, JsonObject *request, BackupLog *log);
void backup_tracking_free(BackupTracking *tracking); /* NULL is fine */

/** backup_tracking_begin_live: before the capture, and before @live gets its scratch image. Adjusts
 *  @live to the data that an incremental backup needs. */
void backup_tracking_begin_live(BackupTracking *tracking, Qmp *qmp, LiveDisk *live);

/** backup_tracking_drop_excluded: removes the bitmap of a disk that is not backed up. */
void backup_tracking_drop_excluded(BackupTracking *tracking, Qmp *qmp, const LiveDisk *disk);

/** backup_tracking_freeze: after the capture. Returns: (nullable): the bitmap to export */
const char *backup_tracking_freeze(BackupTracking *tracking, Qmp *qmp, const LiveDisk *live);

/** backup_tracking_begin_stopped: before the image at @path, of a stopped VM, is read.
 *  @is_shared: the drive's option `shared` */
void backup_tracking_begin_stopped(BackupTracking *tracking, const char *key, const char *path,
                                   bool is_shared);

/** backup_tracking_describe: adds what restic/increment.h needs to the row of disk @key. */
void backup_tracking_describe(const BackupTracking *tracking, const char *key, JsonObject *row);

/** backup_tracking_written: names the new bitmaps after @tree, while the capture still exists.
 *  @missed: (nullable): the disks whose other bitmaps have proven wrong */
void backup_tracking_written(BackupTracking *tracking, const char *tree, JsonObject *missed);

/** backup_tracking_committed: the snapshot is durable, so the parent's bitmaps are removed. */
void backup_tracking_committed(BackupTracking *tracking, const char *tree);
