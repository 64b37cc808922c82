#include "replication/replica/labels.h"
#include "place.h"

/* Labels of volumes on ZFS and LVM. Their tools are scripts that print the file /run/TOOL.out. */

#define ZVOL "tank:vm-100-disk-0"
#define DATASET "tank/vm-100-disk-0"

static StorageSet *
storages(void)
{
    return storage_set_parse("zfspool: tank\n\tpool tank\n\nlvm: thick\n\tvgname vg\n\n"
                             "lvmthin: thin\n\tvgname vg\n\tthinpool data\n",
                             "node1");
}

/* @more: further lines of `zfs get` */
static void
put_zvol(const char *label, const char *more)
{
    g_autofree char *text = g_strconcat("tank\ttype\tfilesystem\n" DATASET
                                        "\ttype\tvolume\n" DATASET "\tquorate:position\t",
                                        label, "\n", more, NULL);

    g_assert_true(g_file_set_contents("/run/zfs.out", text, -1, NULL));
}

static void
test_read(void)
{
    static const struct {
        const char *text;
        int64_t branch;
        bool is_damaged, is_newer;
    } cases[] = {
        { "-" },
        { "100,,5,1,," },
        { "101,7.1.0.p,5,1,," },
        { "100,7.1.0.p,5,1,,,later", 7 },
        { "100,7.1", .is_damaged = true },
        { "100,what,5,1,,", .is_damaged = true },
        { "v99,100", .is_newer = true },
    };
    g_autoptr(StorageSet) set = storages();

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_auto(CopyLabel) label = { 0 };

        g_test_message("%s", cases[i].text);
        put_zvol(cases[i].text, "");
        g_assert_cmpint(copy_label_read(set, 100, ZVOL, &label, NULL), ==, !cases[i].is_newer);
        g_assert_cmpint(label.position.branch, ==, cases[i].branch);
        g_assert_cmpint(label.damaged, ==, cases[i].is_damaged);
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    place_require();
    g_assert_cmpint(place_sh("mkdir /run/bin && for tool in zfs zpool lvs vgs lvchange; do "
                             "printf '#!/bin/sh\\ncat /run/%s.out' $tool > /run/bin/$tool; "
                             "touch /run/$tool.out; done; chmod +x /run/bin/*"),
                    ==, 0);
    g_setenv("PATH", "/run/bin:/usr/bin:/bin", TRUE);
    g_test_add_func("/labels/read", test_read);
    return g_test_run();
}
