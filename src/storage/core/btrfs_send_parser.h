#pragma once
#include "base/error.h"
#include "storage/core/change_set.h"

/*
 * Finds the changes of one file in the output of `btrfs send --no-data -p`, which does not tell
 * holes from data. Source of the format: version 1 in Linux's fs/btrfs/send.h.
 *
 * Linux reports the length of a hole modulo 4 GiB. The caller has to look for the rest of it in
 * the file; a length of 0 is recorded as 1, so that its offset is kept.
 */

enum { BTRFS_COMMAND_MAX_BYTES = 65536 };

typedef struct {
    /* Set by the caller; all else starts as zero. */
    ChangeSet *changes; /* gets the whole disk if the file may have been replaced */
    const char *file;   /* its path in the subvolume */

    uint8_t command[BTRFS_COMMAND_MAX_BYTES];
    size_t filled;
    bool has_header, has_begun, has_ended;
} BtrfsSendParser;

/** btrfs_send_parser_feed: takes the next bytes, in pieces of any size.
 *  Errors: Q_ERROR_INVALID; Q_ERROR_UNSUPPORTED for another version of the format */
bool btrfs_send_parser_feed(BtrfsSendParser *parser, const uint8_t *bytes, size_t length,
                            GError **error);

/** btrfs_send_parser_end: fails unless the stream was complete. */
bool btrfs_send_parser_end(const BtrfsSendParser *parser, GError **error);
