#pragma once
#include "block/image.h"
#include "replication/wire/progress.h"
#include "replication/wire/stream.h"

/* How a volume's content gets to the other node: what has changed, and nothing else. */
typedef enum {
    REPLICATION_INCREMENT, /* what the bitmap says */
    REPLICATION_COMPARE,   /* the target has something like it: hashes tell what differs */
    REPLICATION_FULL,      /* the target's image is new, and reads as zero */
} ReplicationMethod;

typedef struct {
    uint64_t changed_bytes; /* that the target has got or zeroed */
    uint64_t looked_bytes;  /* that were read here */

    ReplicationProgress *progress; /* (nullable): is told on the way */
} ReplicationFigures;

/** replication_transfer: @volume: its place in the list. @figures: added to.
 *  @only: (nullable): ranges of whole blocks; a comparison leaves out the rest */
bool replication_transfer(ReplicationStream *stream, uint32_t volume, ReplicationImage *image,
                          ReplicationMethod method, const GArray *only, ReplicationFigures *figures,
                          GError **error);

/** replication_hash_blocks: of @image from @offset on; @hashes: REPLICATION_HASH_BYTES each. */
bool replication_hash_blocks(ReplicationImage *image, uint64_t offset, size_t count,
                             uint8_t *hashes, GError **error);
