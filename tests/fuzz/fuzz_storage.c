#include "../unit/storage/send_streams.h"
#include "fuzz.h"
#include "storage/core/btrfs_send_parser.h"
#include "storage/core/zfs_send_parser.h"

/* The send streams of ZFS and btrfs. */

enum { DISK_BYTES = 1 << 20 };

static void
check_changes(ChangeSet *changes)
{
    change_set_finish(changes, DISK_BYTES);
    g_assert(q_ranges_bytes(changes->written) + q_ranges_bytes(changes->holes) <= DISK_BYTES);
}

static void
run_zfs(const char *text, size_t length)
{
    for (uint64_t file_object = 0; file_object <= 1; file_object++) {
        g_auto(ChangeSet) changes = change_set_new();
        ZfsSendParser parser = { .changes = &changes, .file_object = file_object };

        zfs_send_parser_feed(&parser, (const uint8_t *)text, length, NULL);
        check_changes(&changes);
    }
}

static void
grow_zfs(GPtrArray *seeds)
{
    g_ptr_array_add(seeds, g_byte_array_free_to_bytes(zvol_stream()));
}

static void
run_btrfs(const char *text, size_t length)
{
    g_auto(ChangeSet) changes = change_set_new();
    BtrfsSendParser parser = { .changes = &changes, .file = "disk.raw" };

    btrfs_send_parser_feed(&parser, (const uint8_t *)text, length, NULL);
    check_changes(&changes);
}

static void
grow_btrfs(GPtrArray *seeds)
{
    g_ptr_array_add(seeds, g_byte_array_free_to_bytes(btrfs_stream(22, "disk.raw")));
}

static const FuzzTarget targets[] = {
    { "zfs-send", run_zfs, NULL, grow_zfs },
    { "btrfs-send", run_btrfs, NULL, grow_btrfs },
    { 0 },
};

int
main(int argc, char **argv)
{
    return fuzz_main(argc, argv, targets);
}
