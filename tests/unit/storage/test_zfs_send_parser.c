#include "send_streams.h"
#include "storage/core/zfs_send_parser.h"

/* Streams of zvols and malformed ones. test_changes.c has the real streams of zfs-fuse. */

static bool
parse(const GByteArray *stream, size_t length, size_t step, ChangeSet *changes)
{
    ZfsSendParser parser = { .changes = changes };

    for (size_t at = 0; at < length; at += step) {
        if (!zfs_send_parser_feed(&parser, stream->data + at, MIN(step, length - at), NULL)) {
            return false;
        }
    }
    return zfs_send_parser_end(&parser, NULL);
}

static void
test_zvol(void)
{
    static const QRange written[] = { { 512, 1024 } }, holes[] = { { 2048, 4096 }, { 8192, 9216 } };
    g_autoptr(GByteArray) stream = zvol_stream();

    for (size_t step = 1; step <= stream->len; step++) {
        g_auto(ChangeSet) changes = change_set_new();

        g_assert_true(parse(stream, stream->len, step, &changes));
        change_set_finish(&changes, 9216);
        g_assert_cmpmem(changes.written->data, changes.written->len * sizeof(QRange), written,
                        sizeof written);
        g_assert_cmpmem(changes.holes->data, changes.holes->len * sizeof(QRange), holes,
                        sizeof holes);
    }
}

static void
test_length(void)
{
    g_autoptr(GByteArray) stream = zvol_stream();
    g_auto(ChangeSet) changes = change_set_new();

    put_zeroes(stream, 1);
    for (size_t length = 0; length <= stream->len; length++) {
        g_assert_cmpint(parse(stream, length, 100, &changes), ==, length == stream->len - 1);
    }
}

static void
test_unexpected(void)
{
    static const struct {
        size_t at;
        uint8_t value;
    } damages[] = {
        { 8, 0 },              /* the magic */
        { 16, 2 },             /* a compound stream */
        { 16, 1 | 1 << 2 },    /* deduplicated */
        { 18, 1 << 2 },        /* embedded data */
        { 19, 1 << 2 },        /* raw */
        { 32, 2 },             /* a file system */
        { 48, 0 },             /* not incremental */
        { 312, 0 },            /* a second BEGIN */
        { 312, 8 },            /* WRITE_EMBEDDED */
        { 312, 99 },           /* an unknown record */
        { 312 + 16, 19 },      /* object 1 is a file */
        { 936 + 39, 1 },       /* a write of 2^56 bytes */
        { 936 + 50, 15 },      /* a compressed write */
        { 2496 + 1024 + 8, 1 } /* object 1 is freed */
    };

    for (guint i = 0; i < G_N_ELEMENTS(damages); i++) {
        g_autoptr(GByteArray) stream = zvol_stream();
        g_auto(ChangeSet) changes = change_set_new();

        stream->data[damages[i].at] = damages[i].value;
        g_assert_false(parse(stream, stream->len, 100, &changes));
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/storage/zfs-send-parser/zvol", test_zvol);
    g_test_add_func("/storage/zfs-send-parser/length", test_length);
    g_test_add_func("/storage/zfs-send-parser/unexpected", test_unexpected);
    return g_test_run();
}
