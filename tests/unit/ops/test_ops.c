#include <signal.h>
#include "../replication/place.h"
#include "cfs/client/datacenter.h"
#include "guest/config/import_hold.h"
#include "guest/effects.h"
#include "guest/operation/operation.h"
#include "ops/bandwidth.h"
#include "ops/cluster/membership.h"
#include "ops/cluster/tree.h"
#include "ops/ha/detach.h"
#include "ops/ha/migrate.h"
#include "ops/ha/request.h"
#include "ops/ha/tasks.h"
#include "ops/vm/create.h"
#include "ops/vm/destroy.h"
#include "ops/vm/recover.h"
#include "sys/paths.h"

/* Workflows without the API, on a real cfsd of one node and real storage. */

static Ops ops = { .node = "node1", .is_task = true };

static void
put(const char *path, const char *text)
{
    g_assert_true(cfs_write(ops.cfs, path, text, CFS_ANY, NULL));
}

static void
assert_file(const char *path, const char *pattern)
{
    g_autofree char *text = cfs_read(ops.cfs, path, NULL, NULL, NULL);

    g_test_message("%s: %s", path, text != NULL ? text : "(absent)");
    g_assert_true(pattern == NULL ? text == NULL
                                  : text != NULL && g_pattern_match_simple(pattern, text));
}

static bool
create(uint32_t vmid, const char *second_disk, GError **error)
{
    g_autoptr(GHashTable) keys = g_hash_table_new(g_str_hash, g_str_equal);

    g_hash_table_insert(keys, (gpointer) "scsi0", (gpointer) "files:0.001");
    g_hash_table_insert(keys, (gpointer) "scsi1", (gpointer)second_disk);
    return vm_create(&ops, &(VmCreate){ .vmid = vmid, .keys = keys }, error);
}

static void
test_create_rolls_back(void)
{
    g_autoptr(GError) error = NULL;

    g_assert_false(create(100, "missing:1", &error));
    g_assert_true(g_str_has_prefix(error->message, "scsi1: "));
    assert_file("nodes/node1/qemu-server/100.conf", NULL);
    g_assert_cmpint(place_sh("ls /var/lib/files/images/100/*"), !=, 0);
}

static void
test_create_and_destroy(void)
{
    g_autoptr(GError) taken = NULL, managed = NULL, error = NULL;

    create(101, "files:0.001", &error);
    g_assert_no_error(error);
    assert_file("nodes/node1/qemu-server/101.conf", "*scsi1: files:101/vm-101-disk-1*vmgenid: *");
    g_assert_false(create(101, "files:0.001", &taken));
    g_assert_error(taken, Q_ERROR, Q_ERROR_EXISTS);

    put(HA_RESOURCES_FILE, "vm: 101\n\tstate stopped\n");
    put(HA_RULES_FILE, "node-affinity: home\n\tresources vm:101,vm:102\n\tnodes node1\n");
    g_assert_false(vm_destroy(&ops, &(VmDestroy){ .vmid = 101 }, &managed));
    g_assert_error(managed, Q_ERROR, Q_ERROR_BUSY);
    g_assert_cmpint(place_sh("ls /var/lib/files/images/101/*"), ==, 0);

    vm_destroy(&ops, &(VmDestroy){ .vmid = 101, .purge = true }, &error);
    g_assert_no_error(error);
    assert_file("nodes/node1/qemu-server/101.conf", NULL);
    assert_file(HA_RULES_FILE, "*resources vm:102\n*");
    g_assert_cmpint(place_sh("ls /var/lib/files/images/101/*"), !=, 0);
}

static void
test_recover_needs_a_dead_owner(void)
{
    g_autoptr(GError) local = NULL, other = NULL;

    put("nodes/node1/qemu-server/110.conf", "memory: 16\n");
    g_assert_false(vm_recover(&ops, 110, "node1", "root@pam", &local));
    g_assert_cmpstr(local->message, ==, "'node1' is this node: it is not off");
    g_assert_false(vm_recover(&ops, 110, "node2", "root@pam", &other));
    g_assert_error(other, Q_ERROR, Q_ERROR_CONFLICT);
}

static void
test_accept_loss_needs_a_held_recovery(void)
{
    g_autoptr(GError) error = NULL;
    g_autofree char *detached = NULL;

    g_assert_false(ha_accept_loss(ops.cfs, "vm:110", "root@pam", &detached, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_INVALID);
    g_assert_null(detached);
}

static void
test_migrate_options(void)
{
    static const VmMigrate cases[] = {
        { .bwlimit_kib_s = -1 },
        { .bwlimit_kib_s = 0 },
        { .bwlimit_kib_s = -1, .network = "fd00::/64" },
        { .bwlimit_kib_s = 1024, .network = "10.0.0.0/24", .postcopy = true },
        { .bwlimit_kib_s = -1, .type = "insecure", .max_downtime_s = 0.25 },
        { .bwlimit_kib_s = -1, .network = "a b,c;d\n&postcopy=1" },
    };
    VmMigrate back = { 0 };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autofree char *word = ha_migrate_options_text(&cases[i]);

        g_assert_true(i == 0 ? word == NULL : strpbrk(word, " ,;\n") == NULL);
        ha_migrate_options_parse(word, &back);
        g_assert_cmpint(back.bwlimit_kib_s, ==, cases[i].bwlimit_kib_s);
        g_assert_cmpstr(back.network, ==, cases[i].network);
        g_assert_cmpstr(back.type, ==, cases[i].type);
        g_assert_cmpfloat(back.max_downtime_s, ==, cases[i].max_downtime_s);
        g_assert_true(back.postcopy == cases[i].postcopy);
    }
    ha_migrate_options_parse("bwlimit=-5&future=1", &back);
    g_assert_cmpint(back.bwlimit_kib_s, ==, -1);
}

/* A CRM of the first release understands "migrate" with exactly three words. */
static void
test_request_keeps_the_old_command(void)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(JsonObject) answer =
        ha_request_move(&ops, ops.cfs, "migrate", "vm:200", "node1", "bwlimit=1", &error);

    g_assert_no_error(error);
    g_assert_nonnull(answer);
    assert_file(HA_COMMANDS_FILE, "migrate vm:200 node1\nmigrate-options vm:200 node1 bwlimit=1\n");
}

/* An LRM of the first release starts tasks by these names. */
static void
test_task_names(void)
{
    HaJobKind kind = HA_JOB_GUARD;

    g_assert_true(ha_action_kind("ha_start_guest", &kind) && kind == HA_JOB_START);
    g_assert_true(ha_action_kind("ha_stop_guest", &kind) && kind == HA_JOB_STOP);
    g_assert_true(ha_action_kind("ha_move_guest", &kind) && kind == HA_JOB_MOVE);
    g_assert_false(ha_action_kind("qm_showcmd", &kind));
}

static void
test_datacenter(void)
{
    g_autoptr(GPtrArray) storages = g_ptr_array_new();

    put(DATACENTER_FILE,
        "migration: secure,network=10.1.0.0/24,postcopy=1\nmax_workers: 0\nbwlimit: default=500\n");
    g_autofree char *network = datacenter_network(ops.cfs, "replication");
    g_assert_cmpstr(network, ==, "10.1.0.0/24");
    g_assert_true(datacenter_postcopy(ops.cfs));
    g_assert_cmpint(datacenter_max_workers(ops.cfs, 4), ==, 4);
    g_ptr_array_add(storages, (gpointer) "files");
    g_assert_cmpint(bandwidth_limit(ops.cfs, "migration", storages), ==, 500);
    g_assert_cmpint(bandwidth_limit(ops.cfs, "move", storages), ==, 900);
}

static void
test_links(void)
{
    const char *given[COROSYNC_LINKS] = { "10.0.0.1", NULL, "10.0.0.1,priority=5" };
    CorosyncLink links[COROSYNC_LINKS] = { 0 };
    g_autoptr(GError) error = NULL;

    g_assert_cmpint(cluster_parse_links((char **)given, links, &error), ==, -1);
    g_assert_cmpstr(q_error_blames(error)->pdata[0], ==, "link2");
    corosync_links_clear(links);
}

static void
test_no_cluster(void)
{
    g_autoptr(GError) leaving = NULL, deleting = NULL;

    g_assert_false(cluster_leave(&ops, &(ClusterDelete){ 0 }, &leaving));
    g_assert_error(leaving, Q_ERROR, Q_ERROR_NOT_FOUND);
    g_assert_false(
        cluster_delete_node(&ops, &(ClusterDelete){ .node = (char *)"node2" }, &deleting));
    g_assert_error(deleting, Q_ERROR, Q_ERROR_NOT_FOUND);
}

static void
start_cfsd(char *program)
{
    char *argv[] = { program, NULL };
    int to = -1, from = -1;
    char serves = 0;

    g_assert_cmpint(place_sh("mkdir " Q_RUN_DIR " " Q_DB_DIR " && printf node1 > " Q_NODE_FILE), ==,
                    0);
    g_assert_true(g_spawn_async_with_pipes(NULL, argv, NULL, G_SPAWN_CLOEXEC_PIPES, NULL, NULL,
                                           NULL, &to, &from, NULL, NULL));
    g_assert_cmpint(read(from, &serves, 1), ==, 1);
    g_assert_nonnull(ops_cfs(&ops, NULL));
    CfsTxn *txn = cfs_txn_new();
    g_assert_true(cluster_tree_make_dirs(ops.cfs, txn, "nodes/node1/qemu-server", NULL));
    g_assert_true(cfs_txn_commit(ops.cfs, txn, NULL, NULL) && ha_make_folder(ops.cfs, NULL));
    put("storage.cfg", "dir: files\n\tpath /var/lib/files\n\tcontent images\n\tbwlimit move=900\n");
}

/* The copy of the configuration was taken while the old cluster made a snapshot. */
static void
test_import_keeps_half_snapshot(void)
{
    const char *path = "nodes/node1/qemu-server/190.conf";
    CfsTxn *txn = cfs_txn_new();

    g_assert_true(cluster_tree_make_dirs(ops.cfs, txn, IMPORT_DIR, NULL));
    cfs_txn_write(txn, IMPORT_STATE_FILE, IMPORT_HELD "\n");
    cfs_txn_write(txn, path, "lock: snapshot\n\n[daily]\nsnapstate: prepare\n");
    g_assert_true(cfs_txn_commit(ops.cfs, txn, NULL, NULL));
    operation_recover_all(ops.cfs, &guest_effects);
    g_assert_false(g_file_test(Q_RUN_DIR "/operations/retries/190.snapshot", G_FILE_TEST_EXISTS));

    txn = cfs_txn_new();
    cfs_txn_remove(txn, path);
    cfs_txn_remove(txn, IMPORT_STATE_FILE);
    g_assert_true(cfs_txn_commit(ops.cfs, txn, NULL, NULL));
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_assert_cmpint(argc, ==, 2);
    if (!place_make()) {
        g_print("1..0 # SKIP a mount namespace needs root\n");
        return 77;
    }
    signal(SIGPIPE, SIG_IGN);
    start_cfsd(argv[1]);
    g_test_add_func("/ops/vm/create-rolls-back", test_create_rolls_back);
    g_test_add_func("/ops/vm/create-and-destroy", test_create_and_destroy);
    g_test_add_func("/ops/vm/recover", test_recover_needs_a_dead_owner);
    g_test_add_func("/ops/ha/accept-loss", test_accept_loss_needs_a_held_recovery);
    g_test_add_func("/ops/ha/migrate-options", test_migrate_options);
    g_test_add_func("/ops/ha/request", test_request_keeps_the_old_command);
    g_test_add_func("/ops/ha/task-names", test_task_names);
    g_test_add_func("/ops/datacenter", test_datacenter);
    g_test_add_func("/ops/cluster/links", test_links);
    g_test_add_func("/ops/cluster/no-cluster", test_no_cluster);
    g_test_add_func("/ops/import-keeps-half-snapshot", test_import_keeps_half_snapshot);
    int status = g_test_run();
    ops_clear(&ops);
    return status;
}
