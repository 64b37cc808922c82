#include <string.h>
#include "../unit/storage/send_streams.h"
#include "fuzz.h"
#include "storage/core/btrfs_send_parser.h"
#include "storage/core/image_names.h"
#include "storage/core/qcow2_links.h"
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

/* The header of an image on a storage that others can write to. */
static void
run_image(const char *text, size_t length)
{
    static const char *const formats[] = { "qcow2", "vmdk" };
    g_autofree uint8_t *head = g_memdup2(text, length); /* without a NUL, for the sanitizer */
    g_auto(Qcow2Links) links = { 0 };

    qcow2_links_parse(head, length, &links, NULL);
    for (size_t i = 0; length > 0 && i < G_N_ELEMENTS(formats); i++) {
        g_autoptr(GPtrArray) names = image_names_parse(formats[i], head, length, NULL);

        for (guint k = 0; names != NULL && k < names->len; k++) {
            g_assert_nonnull(((ImageName *)names->pdata[k])->name);
        }
    }
}

static void
grow_image(GPtrArray *seeds)
{
    /* clang-format off */
    static const uint8_t qcow2[176] = {
        'Q', 'F', 'I', 0xfb, [7] = 3, [15] = 160, [19] = 4, [23] = 16, [79] = 4, [103] = 104,
        [104] = 0xe2, 0x79, 0x2a, 0xca, 0, 0, 0, 3, 'r', 'a', 'w', /* the backing format */
        [120] = 'D', 'A', 'T', 'A', 0, 0, 0, 1, 'd',
        [160] = 'b', 'a', 's', 'e',
    };
    /* clang-format on */
    static const char descriptor[] =
        "# Disk DescriptorFile\nversion=1\nparentCID=1\n"
        "createType=\"monolithicFlat\"\nparentFileNameHint=\"p.vmdk\"\n"
        "RW 8 FLAT \"a-flat.vmdk\" 0\nRW 8 SPARSE \"b.vmdk\"\n";
    uint8_t sparse[1024] = { 'K', 'D', 'M', 'V', 1, [12] = 8, [28] = 1, [36] = 1 };

    memcpy(sparse + 512, descriptor, sizeof descriptor);
    g_ptr_array_add(seeds, g_bytes_new(qcow2, sizeof qcow2));
    g_ptr_array_add(seeds, g_bytes_new(descriptor, sizeof descriptor - 1));
    g_ptr_array_add(seeds, g_bytes_new(sparse, sizeof sparse));
}

static const FuzzTarget targets[] = {
    { "image-header", run_image, NULL, grow_image },
    { "zfs-send", run_zfs, NULL, grow_zfs },
    { "btrfs-send", run_btrfs, NULL, grow_btrfs },
    { 0 },
};

int
main(int argc, char **argv)
{
    return fuzz_main(argc, argv, targets);
}
