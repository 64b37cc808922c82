#pragma once
#include "guest/disk/copy.h"

/*
 * Copies a running VM's raw disk at the cost of its data. QEMU's mirror would write zeroes for
 * every hole, which many targets allocate. Instead:
 *
 *  1. A dirty bitmap on the drive records the guest's writes.
 *  2. The disk is copied like that of a stopped VM. Only blocks in the bitmap can be wrong.
 *  3. In rounds, the bitmap's bits are moved to a second, read-only node of the same image, and a
 *     backup job copies those blocks from there. The job is not in the guest's I/O path, so a
 *     failing target cannot fail a guest's write.
 *  4. A mirror of new writes is started. The copy is complete if the bitmap is still empty when the
 *     mirror is ready. The VM is paused for the last round so that it is, but correctness does not
 *     depend on the pause.
 */
typedef struct {
    const GuestCopy *copy;
    const char *key;
    const char *from, *to; /* volume IDs */
    JsonObject *source;    /* the options of the drive's image; changed by precopy_run() */
    JsonObject *target;    /* the same for @to, which QEMU has not opened yet */
    JsonObject *image;     /* the drive's image, as a row of query-named-block-nodes */
} PrecopyOptions;

/** precopy_is_possible: whether a second reader of the image with the options @source sees each
 *  write that the guest has completed. */
bool precopy_is_possible(JsonObject *source);

/** precopy_run: after success, QEMU has the target open. @is_ready: (out): the mirror is ready. If
 *  not, no job runs, the target has partial data, and the caller has to mirror the whole disk. */
bool precopy_run(const PrecopyOptions *options, bool *is_ready, GError **error);

/** precopy_clean_up: removes the bitmap and the second node of drive @key, if they exist. */
void precopy_clean_up(Qmp *qmp, const char *key);
