#include "replication/replica/durability.h"
#include "replication/core/job.h"
#include "replication/replica/labels.h"
#include "replication/replica/store.h"
#include "storage/durability.h"
#include "place.h"

#define NOTE "/var/lib/quorate/replica/100/100-0.durability"

typedef struct {
    StorageSet *set;
    char *volid;
} Node;

static void
watch(const Node *node)
{
    g_autoptr(GPtrArray) replicas = replica_list(100), jobs = g_ptr_array_new();
    int64_t due_ms = 0;

    durability_watch(node->set, replicas, jobs, &due_ms);
}

static void
begin_session(void)
{
    g_autoptr(Replica) replica = replica_read(100, "100-0");

    replica_begin_session(replica, "session");
    replica_advance(replica, "generation", 1000);
    g_assert_true(replica_write(replica, NULL));
}

static void
node_set_up(Node *node, gconstpointer data)
{
    g_autoptr(Replica) replica = replica_record_new("100-0", 100);
    g_autoptr(GPtrArray) volids = g_ptr_array_new();

    g_assert_cmpint(place_sh("mount -o remount,barrier /var/lib/files"), ==, 0);
    node->set = place_storages();
    node->volid = place_disk(node->set, "files", "a");
    g_ptr_array_add(volids, node->volid);
    replica_begin(replica, "node2", volids);
    replica_complete(replica, 1, "first", 900);
    g_assert_true(replica_settle(replica, node->set, NULL));
    begin_session();
    watch(node);
}

static void
node_tear_down(Node *node, gconstpointer data)
{
    replica_forget(100, "100-0");
    g_assert_false(g_file_test("/var/lib/quorate/replica/100", G_FILE_TEST_EXISTS));
    storage_set_free(node->set);
    g_free(node->volid);
}

static void
reboot(void)
{
    g_assert_cmpint(place_sh("sed -i 's/\"boot\" *: *\"/&earlier-/' " NOTE), ==, 0);
}

static void
disable_barriers(void)
{
    g_assert_cmpint(place_sh("mount -o remount,nobarrier /var/lib/files"), ==, 0);
}

static void
assert_void(bool is_void)
{
    g_autoptr(Replica) replica = replica_read(100, "100-0");

    g_assert_cmpstr(replica_session(replica), ==, is_void ? NULL : "session");
    g_assert_cmpstr(replica->now.id, ==, is_void ? NULL : "generation");
    g_assert_cmpint(replica->now.time_s, ==, is_void ? 940 : 1000);
    g_assert_cmpint(replica->state, ==, REPLICA_IDLE);
}

static void
inspect(const Node *node)
{
    g_autoptr(Replica) replica = replica_read(100, "100-0");

    g_assert_true(copy_labels_check(replica, node->set, replica->now.volumes, NULL));
    g_assert_true(replica_write(replica, NULL));
}

static void
test_durable(Node *node, gconstpointer data)
{
    reboot();
    watch(node);
    g_assert_cmpint(durability_of(100, "100-0", NULL), ==, DURABILITY_UNCHECKED);
    inspect(node);
    g_assert_cmpint(durability_of(100, "100-0", NULL), ==, DURABILITY_TRUSTED);
    assert_void(false);
}

static void
test_not_durable(Node *node, gconstpointer data)
{
    g_autofree char *reason = NULL;

    disable_barriers();
    watch(node);
    g_assert_cmpint(durability_of(100, "100-0", &reason), ==, DURABILITY_TRUSTED);
    g_assert_cmpstr(reason, ==, "'/var/lib/files' is mounted with nobarrier");
    assert_void(false);

    /* The option is not in fstab, so nothing but the note shows it after the reboot. */
    reboot();
    g_assert_cmpint(place_sh("mount -o remount,barrier /var/lib/files"), ==, 0);
    watch(node);
    assert_void(true);
    inspect(node);
    assert_void(true);
    begin_session();
    assert_void(false);
    reboot();
    assert_void(true);
}

static void
test_changed_just_before(Node *node, gconstpointer data)
{
    disable_barriers();
    reboot();
    inspect(node);
    assert_void(true);
}

static void
test_changed_back(Node *node, gconstpointer data)
{
    disable_barriers();
    watch(node);
    g_assert_cmpint(place_sh("mount -o remount,barrier /var/lib/files"), ==, 0);
    watch(node);
    reboot();
    inspect(node);
    assert_void(false);
}

static char *
zfs_reason(const char *script, const char *volid, GError **error)
{
    g_autoptr(StorageSet) set = storage_set_parse("zfspool: zfs\n\tpool tank/vms\n", "node1");
    g_autoptr(StorageDurability) durability = storage_durability_new(set);
    g_autofree char *text = g_strconcat("#!/bin/sh\n", script, "\n", NULL);
    char *reason = NULL;

    g_assert_true(q_file_write_atomic("/run/zfs", text, strlen(text), 0700, NULL));
    (void)storage_durability_check(durability, volid, &reason, error);
    return reason;
}

/* A script stands in for `zfs`: only the kernel's ZFS has the property. */
static void
test_zfs(void)
{
    static const char listing[] = "printf '%s\\tsync\\t%s\\n' tank/vms disabled "
                                  "tank/vms/vm-1-disk-0 standard tank/vms/vm-2-disk-0 disabled";
    static const char *const cases[][3] = {
        { listing, "zfs:vm-1-disk-0", NULL },
        { listing, "zfs:vm-2-disk-0", "ZFS dataset 'tank/vms/vm-2-disk-0' has sync=disabled" },
        { listing, "zfs:vm-3-disk-0", "ZFS dataset 'tank/vms' has sync=disabled" },
        { "echo \"bad property list: invalid property 'sync'\" >&2; exit 2", "zfs:vm-1-disk-0" },
    };
    g_autofree char *path = g_strconcat("/run:", g_getenv("PATH"), NULL);
    g_autoptr(GError) error = NULL;

    g_setenv("PATH", path, TRUE);
    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autofree char *reason = zfs_reason(cases[i][0], cases[i][1], &error);

        g_assert_no_error(error);
        g_assert_cmpstr(reason, ==, cases[i][2]);
    }
    g_assert_null(zfs_reason("exit 1", "zfs:vm-1-disk-0", &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_IO);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    if (!place_make()
        || place_sh("truncate -s 32M /run/ext4 && mkfs.ext4 -q /run/ext4 && "
                    "mount -o loop /run/ext4 /var/lib/files")
               != 0) {
        g_print("1..0 # SKIP a mount namespace and a loop device need root\n");
        return 77;
    }
    g_test_add("/durability/durable", Node, NULL, node_set_up, test_durable, node_tear_down);
    g_test_add("/durability/not-durable", Node, NULL, node_set_up, test_not_durable,
               node_tear_down);
    g_test_add("/durability/changed-just-before", Node, NULL, node_set_up, test_changed_just_before,
               node_tear_down);
    g_test_add("/durability/changed-back", Node, NULL, node_set_up, test_changed_back,
               node_tear_down);
    g_test_add_func("/durability/zfs", test_zfs);
    return g_test_run();
}
