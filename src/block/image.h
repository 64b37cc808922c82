#pragma once
#include "base/error.h"

/*
 * The content of a disk image, whatever its format: through QEMU, by the NBD protocol over a local
 * socket. Either a guest's QEMU serves it (replication_image_connect), or a qemu-nbd of our own
 * that lives as long as the image is open.
 */
typedef struct ReplicationImage ReplicationImage;

enum { REPLICATION_BLOCK_BYTES = 64 * 1024 }; /* the unit that is compared and tracked */

/* In place of a bitmap: a block counts as changed if the image has allocated it, even as zeros. */
#define REPLICATION_ALLOCATED "qemu:allocation-depth"

/** replication_image_connect: @bitmap: (nullable): of the export, tells what has changed.
 *  @maps: holes are reported; else every block has data */
ReplicationImage *replication_image_connect(const char *socket, const char *name,
                                            const char *bitmap, bool maps, GError **error);

/** replication_image_borrow: likewise, by a copy of the connected socket @fd, for a server that
 * must neither be left nor kept waiting: it hears no good-bye, and each answer fits into the
 * socket. */
ReplicationImage *replication_image_borrow(int fd, const char *name, const char *bitmap, bool maps,
                                           GError **error);

/** replication_image_open: an image that no guest has open; to read, also one that a guest may open
 *  at any time: the caller finds out afterwards whether one did. */
ReplicationImage *replication_image_open(const char *path, const char *format, bool writable,
                                         GError **error);

/** replication_image_take_changes: what has changed in @image, which has no bitmap of its own, is
 *  told by @bitmap of the qcow2 image at @path. */
bool replication_image_take_changes(ReplicationImage *image, const char *path, const char *bitmap,
                                    GError **error);

/**
 * replication_image_take_saved:
 * @saved: (transfer full): the blocks of @image that a guest has overwritten since its instant
 *
 * Asked for a range that begins with such blocks and goes on with others, QEMU 7.2 answers for the
 * former from the disk as it is now. So blocks are read one by one, and what @saved has is no hole.
 * It is connected with REPLICATION_ALLOCATED.
 */
void replication_image_take_saved(ReplicationImage *image, ReplicationImage *saved);

/** replication_image_take_finder: @finder: (transfer full): a connection to the same export and
 *  bitmap that reports no holes, which makes each request of a search for changes cheaper. */
void replication_image_take_finder(ReplicationImage *image, ReplicationImage *finder);

/** replication_image_read_start: requests a read of at most 32 MiB. @buffer must stay valid until
 *  replication_image_read_finish() has been called. Returns: a cookie for that; -1 on failure */
int64_t replication_image_read_start(ReplicationImage *image, void *buffer, size_t length,
                                     uint64_t offset, GError **error);
bool replication_image_read_finish(ReplicationImage *image, int64_t cookie, GError **error);

/** replication_image_reread_saved: must follow such a read of several whole blocks of a held disk.
 *  It reads those again that the VM has overwritten; see replication_image_take_saved(). */
bool replication_image_reread_saved(ReplicationImage *image, void *buffer, size_t length,
                                    uint64_t offset, GError **error) Q_MUST_CHECK;

/** replication_image_expect_errors: from now on, the connection survives a read that fails.
 *  replication_image_was_unreadable() returns whether the disk has reported an I/O error since. */
void replication_image_expect_errors(ReplicationImage *image);
bool replication_image_was_unreadable(const ReplicationImage *image);

/** replication_image_forget: whole blocks of a held disk will not be read again, so QEMU stops
 *  saving them and frees what it has saved. Does nothing if the export does not allow it. */
void replication_image_forget(ReplicationImage *image, uint64_t length, uint64_t offset);

/** replication_image_watch_scratch: reads fail once the file system of @directory, in which QEMU
 *  saves what the VM overwrites meanwhile, is down to its reserve (sys/space.h). */
void replication_image_watch_scratch(ReplicationImage *image, const char *directory);

/** replication_image_close: what was written is safe only after replication_image_flush(). */
void replication_image_close(ReplicationImage *image);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ReplicationImage, replication_image_close)

/** replication_image_mark: (transfer full): changes whenever somebody writes to the file. NULL: a
 *  device, which has no such thing */
char *replication_image_mark(const char *path);

uint64_t replication_image_size(const ReplicationImage *image); /* bytes, as the guest sees it */

enum {
    REPLICATION_HAS_DATA = 1, /* else the block reads as zero */
    REPLICATION_CHANGED = 2,  /* by the bitmap; always set without one */
};

/** replication_image_map: @flags: one for each of @count blocks of REPLICATION_BLOCK_BYTES from
 *  @offset on */
bool replication_image_map(ReplicationImage *image, uint64_t offset, size_t count, uint8_t *flags,
                           GError **error);

/** replication_image_seek: @next: (out): no block from @offset up to it has @flag, one of the two
 *  above. A multiple of the block size, or the image's size. The search stops after a second, so
 *  the block at @next may lack the flag too. */
bool replication_image_seek(ReplicationImage *image, uint64_t offset, uint8_t flag, uint64_t *next,
                            GError **error);

bool replication_image_read(ReplicationImage *image, void *buffer, size_t length, uint64_t offset,
                            GError **error);
bool replication_image_write(ReplicationImage *image, const void *buffer, size_t length,
                             uint64_t offset, GError **error) Q_MUST_CHECK;
bool replication_image_zero(ReplicationImage *image, uint64_t length, uint64_t offset,
                            GError **error);
bool replication_image_flush(ReplicationImage *image, GError **error) Q_MUST_CHECK;

/** replication_image_sync: what anybody has written to the image at @path is on disk. */
bool replication_image_sync(const char *path, GError **error) Q_MUST_CHECK;
