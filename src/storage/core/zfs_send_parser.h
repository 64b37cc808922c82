#pragma once
#include "base/error.h"
#include "storage/core/change_set.h"

/*
 * Finds a disk's changes in the output of `zfs send -i` without further options, on the host that
 * produced it. Source of the format: dmu_replay_record in OpenZFS's include/sys/zfs_ioctl.h.
 */

enum { ZFS_RECORD_BYTES = 312, ZFS_BONUS_KEPT_BYTES = 88, ZFS_ZVOL_OBJECT = 1 };

typedef struct {
    /* Set by the caller; all else starts as zero. */
    ChangeSet *changes;
    uint64_t file_object; /* the inode number of the image in a file system; 0: a zvol */
    bool is_full;         /* the stream has no base instead, and may be resumed at an offset */

    uint64_t written_end; /* of the disk's last block in the stream so far */

    /* Results, for a file system. */
    bool is_ambiguous;   /* the image may be another file in one of the snapshots */
    uint64_t file_bytes; /* its size; 0 if the stream does not mention it */

    uint8_t record[ZFS_RECORD_BYTES + ZFS_BONUS_KEPT_BYTES];
    size_t filled;
    uint64_t skip_bytes;
    bool has_begun, has_ended, has_file;
} ZfsSendParser;

/** zfs_send_parser_feed: takes the next bytes, in pieces of any size. Errors: Q_ERROR_INVALID;
 *  Q_ERROR_UNSUPPORTED for an unknown feature, and for a file system of version 5 or later */
bool zfs_send_parser_feed(ZfsSendParser *parser, const uint8_t *bytes, size_t length,
                          GError **error);

/** zfs_send_parser_end: fails unless the stream was complete. */
bool zfs_send_parser_end(const ZfsSendParser *parser, GError **error);
