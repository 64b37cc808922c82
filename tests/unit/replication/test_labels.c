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

/* The stored record of a complete replica of the time 1000. */
static Replica *
replica_of(StorageSet *set, const char *volid)
{
    g_autoptr(Replica) replica = replica_record_new("100-0", 100);
    g_autoptr(GPtrArray) volids = g_ptr_array_new();

    g_ptr_array_add(volids, (gpointer)volid);
    replica_begin(replica, "node2", volids);
    replica_complete(replica, 1, "one", 1000);
    replica_applied(replica);
    replica->now.position = data_position_parse("7.1.0.p");
    copy_labels_write(replica, set, volids, NULL);
    g_autofree char *text = replica_text(replica);
    return replica_parse(text, NULL);
}

static const char *
find_fault(StorageSet *set, Replica *replica)
{
    g_autoptr(GError) error = NULL;

    (void)copy_labels_check(replica, set, replica->now.volumes, &error);
    g_assert_no_error(error);
    return q_json_string(replica->faults, replica->now.volumes->pdata[0], NULL);
}

static void
put_lv(const char *uuid)
{
    g_autofree char *text = g_strdup_printf(
        "{'report':[{'lv':[{'lv_name':'vm-100-disk-0','pool_lv':'data','lv_uuid':'%s'}]}]}", uuid);

    g_assert_true(g_file_set_contents("/run/lvs.out", g_strdelimit(text, "'", '"'), -1, NULL));
}

static void
test_replaced_lv(void)
{
    static const char *const volids[] = { "thick:vm-100-disk-0", "thin:vm-100-disk-0" };
    g_autoptr(StorageSet) set = storages();

    for (size_t i = 0; i < G_N_ELEMENTS(volids); i++) {
        put_lv("first");
        g_autoptr(Replica) replica = replica_of(set, volids[i]);
        g_assert_null(find_fault(set, replica));
        put_lv("second");
        g_assert_cmpstr(find_fault(set, replica), ==, REPLICA_FAULT_FOREIGN);
        copy_label_expect_uuid(replica, volids[i], NULL); /* as in a record of release 0.4.0 */
        g_assert_null(find_fault(set, replica));
    }
}

#define LABEL "100,7.1.0.p,1000,1,,__replicate_100-0_1000__"
#define WRITTEN_SINCE_OLD DATASET "@old\tcreation\t900\n" DATASET "\twritten@old\t"

static void
test_pruned_point(void)
{
    g_autoptr(StorageSet) set = storages();

    put_zvol(LABEL, "");
    g_autoptr(Replica) replica = replica_of(set, ZVOL);
    g_assert_null(find_fault(set, replica));
    put_zvol(LABEL, WRITTEN_SINCE_OLD "4096\n");
    g_assert_null(find_fault(set, replica));
    put_zvol(LABEL, WRITTEN_SINCE_OLD "0\n"); /* a rollback */
    g_assert_cmpstr(find_fault(set, replica), ==, REPLICA_FAULT_FOREIGN);
    put_zvol(LABEL, "");
    g_assert_cmpstr(find_fault(set, replica), ==, REPLICA_FAULT_FOREIGN);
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
    g_test_add_func("/labels/replaced-lv", test_replaced_lv);
    g_test_add_func("/labels/pruned-point", test_pruned_point);
    return g_test_run();
}
