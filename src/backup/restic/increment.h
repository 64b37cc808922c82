#pragma once
#include "backup/disk.h"
#include "backup/helper_priv.h"
#include "backup/restic/writer.h"

/*
 * In the helper: which chunks of one disk have changed since the parent. The disk's row of the
 * request has "bitmap" (of its export), "changes" (a file of guest/qemu/changes.h), "unchanged",
 * or the reason "untracked". The request's "compare" is a reason to read everything all the same.
 */
typedef struct ResticIncrement ResticIncrement;

/** restic_increment_new: reads the bitmap, and releases the unchanged chunks from the capture (B6).
 *  Any doubt means a comparison (B2). All arguments must outlive it. @parent: (nullable) */
ResticIncrement *restic_increment_new(Helper *helper, JsonObject *row, const ResticParent *parent,
                                      BackupDisk *disk, uint64_t size_bytes);
void restic_increment_free(ResticIncrement *increment); /* NULL is fine */

bool restic_increment_is_used(const ResticIncrement *increment); /* else the disk is compared */
void restic_increment_log_plan(const ResticIncrement *increment);

/** restic_increment_select: @flags: (out): REPLICATION_CHANGED or 0, for @count clusters from
 *  @first on, which is the start of a chunk. Returns: whether any has changed */
bool restic_increment_select(const ResticIncrement *increment, uint64_t first, size_t count,
                             uint8_t *flags);

/** restic_increment_report: after restic_writer_end_disk(). Result: "incremental"; "missed", with
 *  the number of chunks of each disk that have changed without a mark in the bitmap (B4) */
void restic_increment_report(const ResticIncrement *increment, const ResticWriter *writer,
                             uint64_t read_bytes);
