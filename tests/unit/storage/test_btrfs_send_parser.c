#include "send_streams.h"
#include "storage/core/btrfs_send_parser.h"

/* Unusual and malformed streams. test_changes.c has real ones. */

enum { DISK_BYTES = 4096, UNLINK = 11, WRITE = 15, CLONE = 16, UPDATE_EXTENT = 22 };

/* Returns: the number of written bytes, or -1 after an error */
static int64_t
parse(const GByteArray *stream, size_t length, size_t step)
{
    g_auto(ChangeSet) changes = change_set_new();
    BtrfsSendParser parser = { .changes = &changes, .file = "disk.raw" };

    for (size_t at = 0; at < length; at += step) {
        if (!btrfs_send_parser_feed(&parser, stream->data + at, MIN(step, length - at), NULL)) {
            return -1;
        }
    }
    change_set_finish(&changes, DISK_BYTES);
    return btrfs_send_parser_end(&parser, NULL) ? (int64_t)q_ranges_bytes(changes.written) : -1;
}

static void
test_commands(void)
{
    static const struct {
        uint8_t type;
        const char *path;
        int64_t written;
    } cases[] = {
        { UPDATE_EXTENT, "disk.raw", 512 },
        { UPDATE_EXTENT, "link", DISK_BYTES },
        { UNLINK, "disk.raw", DISK_BYTES },
        { UNLINK, "disk.raw2", 0 },
        { CLONE, "disk.raw", -1 },
        { WRITE, "disk.raw", -1 },
        { UPDATE_EXTENT + 1, "disk.raw", -1 },
    };

    for (guint i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(GByteArray) stream = btrfs_stream(cases[i].type, cases[i].path);

        for (size_t step = 1; step <= stream->len; step++) {
            g_assert_cmpint(parse(stream, stream->len, step), ==, cases[i].written);
        }
    }
}

static void
test_malformed(void)
{
    /* The magic, the version, and the first command's length, type and attribute. */
    static const size_t offsets[] = { 0, 13, 20, 21, 28, 29 };
    g_autoptr(GByteArray) stream = btrfs_stream(UPDATE_EXTENT, "disk.raw");

    for (guint i = 0; i < G_N_ELEMENTS(offsets); i++) {
        stream->data[offsets[i]] ^= 3;
        g_assert_cmpint(parse(stream, stream->len, 7), ==, -1);
        stream->data[offsets[i]] ^= 3;
    }
    put_zeroes(stream, 1);
    for (size_t length = 0; length <= stream->len; length++) {
        g_assert_cmpint(parse(stream, length, 7), ==, length == stream->len - 1 ? 512 : -1);
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/storage/btrfs-send-parser/commands", test_commands);
    g_test_add_func("/storage/btrfs-send-parser/malformed", test_malformed);
    return g_test_run();
}
