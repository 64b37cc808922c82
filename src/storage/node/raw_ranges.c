#include "storage/node/raw_ranges.h"
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

enum { BLOCK_BYTES = 64 * 1024 };

typedef struct {
    const char *path;
    int fd;
    uint64_t size_bytes;
    uint8_t *block; /* NULL until the image is open */
} Image;

static void
image_clear(Image *image)
{
    if (image->block != NULL) {
        close(image->fd);
        g_free(image->block);
    }
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Image, image_clear)

static bool
image_open(Image *image, const char *path, int flags, GError **error)
{
    int fd = open(path, flags | O_CLOEXEC);

    if (fd < 0) {
        q_set_error_errno(error, errno, "cannot open '%s'", path);
        return false;
    }
    off_t end = lseek(fd, 0, SEEK_END);
    int code = errno;
    *image = (Image){ path, fd, (uint64_t)end, g_malloc(BLOCK_BYTES) };
    return end >= 0 || q_set_error_errno(error, code, "cannot read the size of '%s'", path);
}

static bool
read_block(const Image *image, uint64_t offset, size_t length, GError **error)
{
    ssize_t got = pread(image->fd, image->block, length, (off_t)offset);

    return got == (ssize_t)length
           || q_set_error_errno(error, got < 0 ? errno : EIO, "cannot read '%s'", image->path);
}

static bool
write_block(const Image *image, const uint8_t *block, uint64_t offset, size_t length,
            GError **error)
{
    bool is_zero = block[0] == 0 && memcmp(block, block + 1, length - 1) == 0;
    int punch = FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE;

    if (is_zero && fallocate(image->fd, punch, (off_t)offset, (off_t)length) == 0) {
        return true;
    }
    ssize_t done = pwrite(image->fd, block, length, (off_t)offset);
    return done == (ssize_t)length
           || q_set_error_errno(error, done < 0 ? errno : ENOSPC, "cannot write '%s'", image->path);
}

/* @equal: (out) (nullable): NULL copies the blocks that differ, instead of stopping at the first */
static bool
walk(const Image *from, const Image *to, const GArray *ranges, bool *equal, GError **error)
{
    for (guint i = 0; i < ranges->len; i++) {
        const QRange *range = &g_array_index(ranges, QRange, i);
        uint64_t end = MIN(range->end, from->size_bytes);

        for (uint64_t at = range->start; at < end; at += BLOCK_BYTES) {
            size_t length = MIN(end - at, BLOCK_BYTES);

            if (!read_block(from, at, length, error) || !read_block(to, at, length, error)) {
                return false;
            }
            if (memcmp(from->block, to->block, length) == 0) {
                continue;
            }
            if (equal != NULL) {
                *equal = false;
                return true;
            }
            if (!write_block(to, from->block, at, length, error)) {
                return false;
            }
        }
    }
    return true;
}

bool
raw_ranges_equal(const char *first, const char *second, const GArray *ranges, bool *equal,
                 GError **error)
{
    g_auto(Image) one = { 0 }, other = { 0 };

    if (!image_open(&one, first, O_RDONLY, error) || !image_open(&other, second, O_RDONLY, error)) {
        return false;
    }
    *equal = one.size_bytes == other.size_bytes;
    return !*equal || walk(&one, &other, ranges, equal, error);
}

bool
raw_ranges_copy(const char *from, const char *to, const GArray *ranges, GError **error)
{
    g_auto(Image) source = { 0 }, target = { 0 };

    return image_open(&source, from, O_RDONLY, error) && image_open(&target, to, O_RDWR, error)
           && walk(&source, &target, ranges, NULL, error)
           && (fsync(target.fd) == 0 || q_set_error_errno(error, errno, "cannot flush '%s'", to));
}

bool
raw_image_size(const char *path, uint64_t *size_bytes, GError **error)
{
    g_auto(Image) image = { 0 };

    if (!image_open(&image, path, O_RDONLY, error)) {
        return false;
    }
    *size_bytes = image.size_bytes;
    return true;
}
