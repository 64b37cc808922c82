#include "send_streams.h"
#include "storage/core/zfs_hole_search.h"

/* Against a model of a zvol's streams. tests/host/replication-sync.sh has those of OpenZFS. */

#define MIB ((uint64_t)1 << 20)
#define TIB ((uint64_t)1 << 40)

enum { BLOCK = 64 * 1024, RESUMING = 1 << 22 };

static bool
feed(ZfsHoleSearch *search, GByteArray *records, uint64_t *read_bytes)
{
    g_assert_true(zfs_send_parser_feed(&search->parser, records->data, records->len, NULL));
    *read_bytes += records->len;
    g_byte_array_set_size(records, 0);
    return zfs_hole_search_wants_more(search);
}

static void
send_from(ZfsHoleSearch *search, const GArray *data, uint64_t at, uint64_t *read_bytes)
{
    g_autoptr(GByteArray) records = g_byte_array_new();

    ZFS_PUT(records, DRR_BEGIN, 0, 0x2F5BACBAC, 1 | RESUMING, 1700000000, 3, 22, 0);
    ZFS_PUT(records, DRR_OBJECT, 0, 1, 23, BLOCK);
    ZFS_PUT(records, DRR_FREE, 0, 1, g_array_index(data, QRange, data->len - 1).end, G_MAXUINT64);
    while (feed(search, records, read_bytes)) {
        const QRange *next = q_ranges_next(data, at);

        if (next == NULL) {
            ZFS_PUT(records, DRR_END, 0, 0);
        } else if (next->start > at) {
            ZFS_PUT(records, DRR_FREE, 0, 1, at, next->start - at);
            at = next->start;
        } else {
            ZFS_PUT(records, DRR_WRITE, BLOCK, 1, 23, at, BLOCK);
            at += BLOCK;
        }
    }
}

/* @data: of the base. Returns: the bytes of all streams */
static uint64_t
drop_old_holes(ChangeSet *changes, const GArray *data)
{
    g_auto(ZfsHoleSearch) search = zfs_hole_search_new(changes);
    uint64_t read_bytes = 0;

    for (uint64_t offset = 0; zfs_hole_search_next(&search, &offset);) {
        send_from(&search, data, offset, &read_bytes);
    }
    zfs_hole_search_apply(&search, changes);
    return read_bytes;
}

static void
test_large(void)
{
    static const QRange freed[] = { { 2 * TIB, (2 * TIB) + MIB } };
    g_auto(ChangeSet) changes = change_set_new();
    g_autoptr(GArray) data = q_ranges_new();

    q_ranges_add(data, 0, TIB);
    q_ranges_add(data, freed->start, freed->end);
    q_ranges_add(data, 3 * TIB, 4 * TIB);
    change_set_add_hole(&changes, TIB, 2 * TIB);
    change_set_add_hole(&changes, 4 * TIB, 4 * TIB);
    g_assert_cmpuint(drop_old_holes(&changes, data), <, 2 * MIB);
    g_assert_cmpmem(changes.holes->data, changes.holes->len * sizeof(QRange), freed, sizeof freed);
}

static void
add_random(GArray *ranges, int least_blocks, int most_blocks)
{
    for (int i = 0; i < 10; i++) {
        uint64_t first = g_test_rand_int_range(0, 8000);
        uint64_t count = g_test_rand_int_range(least_blocks, most_blocks);

        q_ranges_add(ranges, first * BLOCK, (first + count) * BLOCK);
    }
}

static void
test_exactly_freed_data_stays(void)
{
    for (int round = 0; round < 100; round++) {
        g_auto(ChangeSet) changes = change_set_new();
        g_autoptr(GArray) data = q_ranges_new();

        add_random(data, 1, 100);
        add_random(changes.holes, ZFS_HOLE_MIN_BYTES / BLOCK, 600);
        g_autoptr(GArray) old = q_ranges_subtract(changes.holes, data);
        g_autoptr(GArray) freed = q_ranges_subtract(changes.holes, old);
        drop_old_holes(&changes, data);
        g_assert_cmpmem(changes.holes->data, changes.holes->len * sizeof(QRange), freed->data,
                        freed->len * sizeof(QRange));
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/storage/zfs-hole-search/large", test_large);
    g_test_add_func("/storage/zfs-hole-search/random", test_exactly_freed_data_stays);
    return g_test_run();
}
