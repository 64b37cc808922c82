#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>
#include "storage/core/btrfs_send_parser.h"
#include "storage/plugins/btrfs_priv.h"
#include "storage/plugins/changes_priv.h"

/* The changes between two snapshots. `btrfs send` compares their trees, so that neither has to
 * descend from the other. */

enum { HOLE_PROBE_BYTES = 1 << 20 };

static bool
feed(gpointer parser, const uint8_t *bytes, size_t length, GError **error)
{
    return btrfs_send_parser_feed(parser, bytes, length, error);
}

static bool
parse_stream(const char *from, const char *to, ChangeSet *changes, GError **error)
{
    const char *const argv[] = { "btrfs", "send", "-q", "--no-data", "-p", from, to, NULL };
    g_autofree BtrfsSendParser *parser = g_new0(BtrfsSendParser, 1);

    parser->changes = changes;
    parser->file = BTRFS_DISK_FILE;
    return storage_changes_read(argv, feed, parser, error) && btrfs_send_parser_end(parser, error);
}

/* @data: (out): G_MAXUINT64 if there is none from @offset on */
static bool
find_data(int fd, uint64_t offset, uint64_t *data, GError **error)
{
    off_t found = lseek(fd, (off_t)offset, SEEK_DATA);

    *data = found < 0 ? G_MAXUINT64 : (uint64_t)found;
    return (found >= 0 || errno == ENXIO
            || q_set_error_errno(error, errno, "cannot find the image's holes"))
           && storage_changes_are_wanted(error);
}

/* Adds @range of the file @fd to @changes, as holes or as written. It probes at intervals, because
 * SEEK_HOLE would read the metadata of all unchanged extents up to the next hole. */
static bool
classify(int fd, const QRange *range, ChangeSet *changes, GError **error)
{
    uint64_t data = 0;

    for (uint64_t at = range->start, next; at < range->end; at = next) {
        if (!find_data(fd, at, &data, error)) {
            return false;
        }
        data = MIN(data, range->end);
        next = MIN(data + HOLE_PROBE_BYTES, range->end);
        change_set_add_hole(changes, at, data - at);
        change_set_add_written(changes, data, next - data);
    }
    if (!find_data(fd, range->end, &data, error)) {
        return false;
    }
    if (data - range->start > G_MAXUINT32) { /* the stream may have cut this hole's length */
        change_set_add_hole(changes, range->end, data - range->end);
    }
    return true;
}

static bool
read_size(const char *snapshot_path, uint64_t *size_bytes, GError **error)
{
    g_autofree char *image = g_build_filename(snapshot_path, BTRFS_DISK_FILE, NULL);
    struct stat info;

    if (stat(image, &info) != 0) {
        return q_set_error_errno(error, errno, "image '%s'", image);
    }
    *size_bytes = info.st_size;
    return true;
}

bool
btrfs_changes(const QSection *section, const char *name, const char *base, const char *snapshot,
              ChangeSet *changes, GError **error)
{
    g_auto(Subvolume) subvolume = { 0 };
    g_auto(ChangeSet) reported = change_set_new();
    uint64_t base_bytes = 0, size_bytes = 0;

    if (!btrfs_locate(section, name, &subvolume)) {
        return q_set_error(error, Q_ERROR_UNSUPPORTED, "btrfs records them only for raw images");
    }
    g_autofree char *from = btrfs_snapshot_path(&subvolume, base);
    g_autofree char *to = btrfs_snapshot_path(&subvolume, snapshot);
    if (!read_size(from, &base_bytes, error) || !read_size(to, &size_bytes, error)
        || (!g_str_equal(base, snapshot) && !parse_stream(from, to, &reported, error))) {
        return false;
    }
    change_set_add_written(&reported, base_bytes, G_MAXUINT64);
    change_set_finish(&reported, size_bytes);

    g_autofree char *image = g_build_filename(to, BTRFS_DISK_FILE, NULL);
    int fd = open(image, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return q_set_error_errno(error, errno, "cannot open '%s'", image);
    }
    bool ok = true;
    for (guint i = 0; ok && i < reported.written->len; i++) {
        ok = classify(fd, &g_array_index(reported.written, QRange, i), changes, error);
    }
    close(fd);
    change_set_finish(changes, size_bytes);
    return ok;
}
