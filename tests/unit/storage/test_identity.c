#include "storage/identity.h"

#define IMAGE "100/vm-100-disk-0.raw"
#define MISSING "101/vm-101-disk-0.raw"

static void
assert_same(VolumeResolver *resolver, const char *volume, const char *other, bool expected)
{
    g_test_message("'%s' and '%s'", volume, other);
    g_assert_cmpint(
        volume_identity_overlaps(volume_resolve(resolver, volume), volume_resolve(resolver, other)),
        ==, expected);
}

/* None of these exists: storage.cfg alone decides. */
static void
test_by_configuration(void)
{
    static const char config[] =
        "dir: one\n\tpath /none/a\n\ndir: two\n\tpath /none//a/\n\tdisable\n\n"
        "dir: moved\n\tpath /none\n\tcontent-dirs images=a/images\n\ndir: ab\n\tpath /none/ab\n\n"
        "btrfs: butter\n\tpath /none/b\n\n"
        "zfspool: tank\n\tpool none/vms\n\nzfspool: thin\n\tpool none/vms\n\tsparse\n\n"
        "zfspool: top\n\tpool none\n\n"
        "lvm: thick\n\tvgname no-vg\n\nlvmthin: pool\n\tvgname no-vg\n\tthinpool data\n\n"
        "rbd: near\n\tmonhost 192.0.2.1 192.0.2.2\n\nrbd: again\n\tmonhost 192.0.2.2:6789\n\n"
        "rbd: far\n\tmonhost 192.0.2.9\n\n"
        "nfs: nas\n\tserver nas\n\texport /srv/a\n\tpath /none/nas\n\n"
        "nfs: root\n\tserver NAS\n\texport /srv\n\tpath /none/root\n\tcontent-dirs "
        "images=a/images\n";
    /* clang-format off */
    static const struct {
        const char *volume, *other;
        bool same;
    } cases[] = {
        { "one:" IMAGE, "two:" IMAGE, true },
        { "one:" IMAGE, "moved:" IMAGE, true },
        { "one:" IMAGE, "//none/a/./images/" IMAGE, true },
        { "one:" IMAGE, "ab:" IMAGE, false },
        { "one:" IMAGE, "/none/a/images/" IMAGE ".old", false },
        { "one:101/vm-101-disk-0.qcow2", "one:100/base-100-disk-0.raw/101/vm-101-disk-0.qcow2", true },
        { "one:100/subvol-100-disk-0.subvol", "/none/a/images/100/subvol-100-disk-0.subvol/a.img", true },
        { "butter:" IMAGE, "/none/b/images/100/vm-100-disk-0/disk.raw", true },
        { "tank:vm-100-disk-1", "thin:base-9-disk-0/vm-100-disk-1", true },
        { "tank:vm-100-disk-1", "/dev/zvol/none/vms/vm-100-disk-1", true },
        { "tank:vm-100-disk-1", "tank:vm-100-disk-10", false },
        { "tank:vm-100-disk-1", "top:vm-100-disk-1", false },
        { "thick:vm-100-disk-0", "pool:vm-100-disk-0", true },
        { "thick:vm-100-disk-0", "/dev/mapper/no--vg-vm--100--disk--0", true },
        { "near:vm-100-disk-0", "again:vm-100-disk-0", true },
        { "near:vm-100-disk-0", "far:vm-100-disk-0", false },
        { "nas:" IMAGE, "root:" IMAGE, true },
        { "undefined:x", "undefined:x", true },
        { "one:" IMAGE, "none", false },
    };
    /* clang-format on */
    g_autoptr(StorageSet) set = storage_set_parse(config, "node1");
    g_autoptr(VolumeResolver) resolver = volume_resolver_new(set);

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        assert_same(resolver, cases[i].volume, cases[i].other, cases[i].same);
    }
}

static void
test_links(void)
{
    g_autofree char *root = g_dir_make_tmp("identity-XXXXXX", NULL);
    g_autofree char *config = g_strdup_printf("dir: real\n\tpath %s/real\n\tshared 1\n\n"
                                              "dir: link\n\tpath %s/link\n\n"
                                              "dir: own\n\tpath %s/own\n",
                                              root, root, root);
    g_autofree char *hard = g_build_filename(root, "hard", NULL);
    const char *make[] = { "sh", "-ec",
                           "mkdir -p real/images/100 own/images/100; ln -s real link; "
                           "touch real/images/" IMAGE " own/images/" IMAGE "; "
                           "ln real/images/" IMAGE " hard",
                           NULL };
    const char *clean[] = { "rm", "-r", root, NULL };
    int status = -1;

    g_assert_true(g_spawn_sync(root, (char **)make, NULL, G_SPAWN_SEARCH_PATH, NULL, NULL, NULL,
                               NULL, &status, NULL));
    g_assert_cmpint(status, ==, 0);
    g_autoptr(StorageSet) set = storage_set_parse(config, "node1");
    g_autoptr(VolumeResolver) resolver = volume_resolver_new(set);
    assert_same(resolver, "real:" IMAGE, "link:" IMAGE, true);
    assert_same(resolver, "link:" IMAGE, hard, true);
    assert_same(resolver, "real:" IMAGE, "own:" IMAGE, false);
    assert_same(resolver, "real:" MISSING, "link:" MISSING, true);
    assert_same(resolver, "real:" MISSING, "own:" MISSING, false);
    g_assert_true(volume_is_shared(resolver, "link:" IMAGE));
    g_assert_false(volume_is_shared(resolver, "own:" IMAGE));
    g_assert_true(g_spawn_sync(NULL, (char **)clean, NULL, G_SPAWN_SEARCH_PATH, NULL, NULL, NULL,
                               NULL, NULL, NULL));
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/identity/by-configuration", test_by_configuration);
    g_test_add_func("/identity/links", test_links);
    return g_test_run();
}
