#include <string.h>
#include <unistd.h>
#include "cfs/client/client_priv.h"
#include "ha/world/commit.h"
#include "ha/world/mirror.h"
#include "ha/world/world.h"
#include "rpc/server.h"
#include "storage/monitor.h"
#include "sys/clock.h"

/* A control socket over a table of files: what the mirror reads and the world is made of. */
typedef struct {
    const char *path, *text;
    int version;
} File;

static const File files[] = {
    { "corosync.conf",
      "totem {\n  version: 2\n  cluster_name: t\n}\nnodelist {\n"
      "  node {\n    name: n1\n    nodeid: 1\n    quorum_votes: 1\n    ring0_addr: 10.0.0.1\n  }\n"
      "  node {\n    name: n2\n    nodeid: 2\n    quorum_votes: 3\n    ring0_addr: 10.0.0.2\n  "
      "}\n}\n",
      3 },
    { "datacenter.cfg", "ha: shutdown_policy=freeze,profile=steady\n", 4 },
    { "ha/resources.cfg",
      "vm: 100\n\tstate stopped\n\tmax_restart 2\n\tstorage-loss relocate\n\tmax_relocat 3\n\n"
      "vm: web\n\tstate started\n\nvm 102\n\tstate started\n\n" /* no reason to forget others */
      "vm: 101\n\tfailback 0\n\n",
      5 },
    { "storage.cfg", "nfs: nas\n\tserver s\n\texport /a\n\nnfs: iso\n\tserver s\n\texport /b\n",
      2 },
    { "ha/manager_status", "{\"master_node\":\"n1\",\"service_status\":{}}", 6 },
    { "ha/crm_commands", "migrate vm:100 n2\n\nstop vm:101 5\n", 7 },
    { "nodes/n1/lrm_status", "{\"state\":\"active\",\"mode\":\"active\",\"results\":{}}", 8 },
    { "nodes/n1/qemu-server/100.conf",
      "cores: 2\nlock: backup\nmemory: 1024\n"
      "ide2: iso:iso/x.iso,media=cdrom\nvirtio0: nas:vm-100-disk-0,size=1G\n\n[snap]\nlock: x\n",
      9 },
    { "nodes/n2/qemu-server/102.conf", "memory: 512\n", 10 },
    { "nodes/n2/qemu-server/README", "no guest\n", 11 },
    { "ha/branches/100", "{", 12 },
    { "ha/branches/102", "{", 13 },
    { "replication.cfg", "local: 100-0\n\ttarget n2\n\nlocal: 102-0\n\ttarget n1\n", 14 },
};

static bool gone; /* the storage "nas", for long */
static const char *copies = "old";
static int looks;

typedef struct {
    char *folder, *path;
    CfsServer *server;
    CfsClient *client;
    HaMirror *mirror;
    int news;
} Bench;

static void
op_get(CfsRequest *request, gpointer data)
{
    const char *path = q_json_string(cfs_request_arguments(request), "path", "");

    for (size_t i = 0; i < G_N_ELEMENTS(files); i++) {
        if (strcmp(files[i].path, path) == 0) {
            JsonObject *ok = json_object_new();
            json_object_set_string_member(ok, "text", files[i].text);
            json_object_set_int_member(ok, "version", files[i].version);
            cfs_request_ok(request, ok);
            return;
        }
    }
    cfs_request_refuse(request, g_error_new(Q_ERROR, Q_ERROR_NOT_FOUND, "no '%s'", path));
}

static void
op_list(CfsRequest *request, gpointer data)
{
    g_autofree char *prefix =
        g_strdup_printf("%s/", q_json_string(cfs_request_arguments(request), "path", ""));
    g_autoptr(GHashTable) seen = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    JsonObject *ok = json_object_new();
    JsonArray *entries = json_array_new();

    for (size_t i = 0; i < G_N_ELEMENTS(files); i++) {
        if (!g_str_has_prefix(files[i].path, prefix)) {
            continue;
        }
        const char *rest = files[i].path + strlen(prefix);
        char *name = g_strndup(rest, strcspn(rest, "/"));
        JsonObject *row = json_object_new();
        json_object_set_string_member(row, "name", name);
        json_object_set_int_member(row, "version", files[i].version);
        if (g_hash_table_add(seen, name)) {
            json_array_add_object_element(entries, row);
        } else {
            json_object_unref(row);
        }
    }
    json_object_set_array_member(ok, "entries", entries);
    cfs_request_ok(request, ok);
}

static void
answer_json(CfsRequest *request, const char *text)
{
    cfs_request_ok(request, q_json_parse_object(text, -1, NULL));
}

static void
op_records(CfsRequest *request, gpointer data)
{
    answer_json(request,
                "{\"records\":[{\"vmid\":100,\"node\":\"n1\",\"boot\":\"b-1\",\"start\":\"s7\","
                "\"guard\":[4,2],\"dead\":false,\"mig\":null}]}");
}

static void
op_lease(CfsRequest *request, gpointer data)
{
    bool manager =
        strcmp(q_json_string(cfs_request_arguments(request), "name", ""), "ha_manager_lock") == 0;

    answer_json(request,
                manager ? "{\"state\":\"held\",\"node\":\"n1\",\"boot\":\"b\",\"generation\":[4,1]}"
                        : "{\"state\":\"fenced\",\"node\":\"n2\",\"generation\":[4,9]}");
}

static void
op_members(CfsRequest *request, gpointer data)
{
    answer_json(request, "{\"nodename\":\"n1\",\"nodelist\":{\"n1\":{\"id\":1,\"online\":1},"
                         "\"n2\":{\"id\":2,\"online\":0}}}");
}

static void
op_quorum(CfsRequest *request, gpointer data)
{
    looks++;
    answer_json(request, "{\"quorate\":true,\"epoch\":4}");
}

static void
op_watch(CfsRequest *request, gpointer data)
{
    answer_json(request, "{\"sequence\":1}");
}

/* n1 has lost two storages, one of them for long; n2 has a copy of a guest. */
static void
op_status(CfsRequest *request, gpointer data)
{
    JsonObject *arguments = cfs_request_arguments(request);
    int64_t now_s = q_clock_wall_s();

    if (strcmp(q_json_string(arguments, "node", ""), "n2") == 0
        && strcmp(q_json_string(arguments, "key", ""), HA_COPIES_KEY) == 0) {
        JsonObject *ok = json_object_new();
        json_object_set_string_member(ok, "text", copies);
        cfs_request_ok(request, ok);
        return;
    }
    if (strcmp(q_json_string(arguments, "node", ""), "n1") != 0
        || strcmp(q_json_string(arguments, "key", ""), STORAGE_STATUS_KEY) != 0) {
        cfs_request_refuse(request, g_error_new(Q_ERROR, Q_ERROR_NOT_FOUND, "nothing"));
        return;
    }
    JsonObject *ok = json_object_new();
    g_autofree char *text = g_strdup_printf(
        "{\"iso\":{\"state\":\"lost\",\"since\":0,\"at\":%" G_GINT64_FORMAT "},"
        "\"nas\":{\"state\":\"lost\",\"since\":%" G_GINT64_FORMAT ",\"at\":%" G_GINT64_FORMAT "}}",
        now_s, now_s - (gone ? 30 : 29), now_s);
    json_object_set_string_member(ok, "text", text);
    cfs_request_ok(request, ok);
}

static const CfsOp ops[] = {
    { "get", CFS_OP_ROOT, op_get },
    { "list", CFS_OP_ROOT, op_list },
    { "records", CFS_OP_ROOT, op_records },
    { "lease.get", CFS_OP_ROOT, op_lease },
    { "members", CFS_OP_ROOT, op_members },
    { "quorum", CFS_OP_ROOT, op_quorum },
    { "watch", CFS_OP_ROOT, op_watch },
    { "status.get", CFS_OP_ROOT, op_status },
    { 0 },
};

static JsonObject *
hello(gpointer data)
{
    return json_object_new();
}

static void
peer_gone(CfsPeer *peer, gpointer data)
{
}

static void
on_news(bool differs, gpointer data)
{
    ((Bench *)data)->news++;
}

static void
on_connected(CfsClient *client, gpointer data)
{
    ha_mirror_connected(((Bench *)data)->mirror);
}

static void
bench_start(Bench *bench, gconstpointer data)
{
    CfsServerSetup setup = { .ops = ops, .hello = hello, .peer_gone = peer_gone, .host = bench };

    gone = data != NULL;
    bench->folder = g_dir_make_tmp("world-XXXXXX", NULL);
    bench->path = g_build_filename(bench->folder, "socket", NULL);
    bench->server = cfs_server_new(bench->path, (gid_t)-1, &setup, NULL);
    bench->client = cfs_client_new_async_path(bench->path, "test", on_connected, NULL, bench);
    bench->mirror = ha_mirror_new(bench->client, on_news, bench);
    for (int i = 0; i < 2000 && !ha_mirror_settled(bench->mirror); i++) {
        g_main_context_iteration(NULL, FALSE);
        g_usleep(500);
    }
    g_assert_true(ha_mirror_settled(bench->mirror));
    g_assert_cmpint(bench->news, >=, 1);
}

static void
bench_stop(Bench *bench, gconstpointer data)
{
    cfs_client_free(bench->client);
    ha_mirror_free(bench->mirror);
    cfs_server_free(bench->server);
    rmdir(bench->folder);
    g_free(bench->folder);
    g_free(bench->path);
}

static void
test_world(Bench *bench, gconstpointer data)
{
    g_autoptr(GPtrArray) warnings = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(HaWorld) world = ha_world_build(bench->mirror, "n1", "b-1", warnings);

    g_assert_null(world->error);
    g_assert_cmpuint(warnings->len, ==, 3); /* one for each mistake in ha/resources.cfg */
    g_assert_true(world->quorate);
    g_assert_cmpstr(world->datacenter->profile, ==, "steady");
    g_assert_cmpuint(g_hash_table_size(world->nodes), ==, 2);
    g_assert_true(ha_world_online(world, "n1"));
    g_assert_false(ha_world_online(world, "n2"));
    g_assert_cmpint(ha_world_node(world, "n2")->weight, ==, 3);
    g_assert_cmpstr(world->status->master_node, ==, "n1");
    g_assert_cmpuint(world->commands->len, ==, 2);

    const HaConfig *config = ha_world_config(world, "vm:100");
    g_assert_cmpint(config->state, ==, HA_REQUEST_STOPPED);
    g_assert_cmpint(config->max_restart, ==, 2);
    g_assert_cmpstr(config->node, ==, "n1");
    g_assert_cmpstr(config->lock, ==, "backup");
    g_assert_cmpuint(config->version, ==, 9);
    g_assert_cmpstr(config->run->start_id, ==, "s7");
    g_assert_cmpuint(config->run->guard.sequence, ==, 2);
    g_assert_false(config->run->stated_dead);
    g_assert_false(config->run->migrating);

    config = ha_world_config(world, "vm:101"); /* configured, and no such guest */
    g_assert_null(config->node);
    g_assert_false(config->failback);
    config = ha_world_config(world, "vm:102"); /* a guest, and not configured */
    g_assert_true(config->unmanaged);
    g_assert_cmpuint(g_hash_table_size(world->configs), ==, 3);

    g_assert_cmpint(ha_world_agent_lease(world, "n2")->state, ==, HA_LEASE_FENCED);
    const HaLeaseView *manager = g_hash_table_lookup(world->leases, "ha_manager_lock");
    g_assert_cmpint(manager->state, ==, HA_LEASE_HELD);
}

static char *
update_text(Bench *bench, const HaCommit *commit, GError **error)
{
    CfsTxn *txn = ha_commit_txn(commit, bench->mirror, "n1", error);

    if (txn == NULL) {
        return NULL;
    }
    g_autoptr(JsonObject) arguments = cfs_txn_arguments(txn);
    return q_json_object_text(arguments, Q_JSON_COMPACT);
}

/* G6: the approval is part of the recovery's update, also without a move or a history. */
static void
test_approval(Bench *bench, gconstpointer data)
{
    g_autoptr(HaCommit) commit = ha_commit_new(NULL, (HaGeneration){ 0, 0 });
    HaChange *change = ha_commit_add(commit, HA_CHANGE_RECOVER, "vm:100");
    g_autoptr(GError) error = NULL;

    change->from = g_strdup("n1");
    change->to = g_strdup("n1");
    change->approves = true;
    g_autofree char *text = update_text(bench, commit, NULL);
    g_assert_nonnull(strstr(text, "{\"path\":\"ha/branches/100\",\"version\":"));
    g_assert_nonnull(strstr(text, "approved-node"));
    change->history_version = 3;
    g_assert_null(update_text(bench, commit, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_CONFLICT);
}

/* S44: all conditions of a recovery stand in the one update. */
static void
test_recovery(Bench *bench, gconstpointer data)
{
    g_autoptr(HaCommit) commit = ha_commit_new("ha_manager_lock", (HaGeneration){ 4, 1 });
    HaChange *change = ha_commit_add(commit, HA_CHANGE_RECOVER, "vm:100");

    change->from = g_strdup("n1");
    change->to = g_strdup("n2");
    change->node = g_strdup("n1");
    change->version = 9;
    change->fenced = true;
    change->generation = (HaGeneration){ 4, 9 };
    ha_commit_add(commit, HA_CHANGE_CLEAR_LOCK, "vm:100")->text = g_strdup("backup");
    change = ha_commit_add(commit, HA_CHANGE_STATUS, NULL);
    change->text = g_strdup("{}");
    change->version = 6;

    g_autoptr(GError) error = NULL;
    g_autofree char *text = update_text(bench, commit, &error);
    g_assert_no_error(error);
    g_test_message("%s", text);
    static const char *const parts[] = {
        "{\"generation\":[4,1],\"lease\":\"ha_manager_lock\"}",
        "{\"path\":\"nodes/n1/qemu-server/100.conf\",\"version\":9}",
        "{\"fenced\":\"n1\",\"generation\":[4,9]}",
        "{\"dead\":100}",
        "{\"path\":\"ha/manager_status\",\"version\":6}",
        "\"rename\":[\"nodes/n1/qemu-server/100.conf\",\"nodes/n2/qemu-server/100.conf\"]",
    };
    for (size_t i = 0; i < G_N_ELEMENTS(parts); i++) {
        g_test_message("%s", parts[i]);
        g_assert_nonnull(strstr(text, parts[i]));
    }
    g_assert_null(strstr(text, "lock: backup"));
    g_assert_nonnull(strstr(text, "lock: x")); /* a snapshot's stays */
}

/* The order in which the core says it; and of a guest that is started where it is. */
static void
test_leftover_lock(Bench *bench, gconstpointer data)
{
    for (int moves = 0; moves < 2; moves++) {
        g_autoptr(HaCommit) commit = ha_commit_new("ha_manager_lock", (HaGeneration){ 4, 1 });
        HaChange *change = ha_commit_add(commit, HA_CHANGE_CLEAR_LOCK, "vm:100");
        g_autoptr(GError) error = NULL;

        change->text = g_strdup("backup");
        change->from = g_strdup("n1");
        change->version = 9;
        if (moves) {
            change = ha_commit_add(commit, HA_CHANGE_RECOVER, "vm:100");
            change->from = g_strdup("n1");
            change->to = g_strdup("n2");
            change->version = 9;
        }
        g_autofree char *text = update_text(bench, commit, &error);
        g_assert_no_error(error);
        g_test_message("%s", text);
        /* A second file of the guest beside the first one would be refused. */
        const char *write = strstr(text, "\"write\":\"nodes/n1/qemu-server/100.conf\"");
        g_assert_nonnull(write);
        g_assert_null(strstr(text, "\"write\":\"nodes/n2/"));
        g_assert_true((strstr(write, "\"rename\"") != NULL) == (moves == 1));
        g_assert_nonnull(
            strstr(text, "{\"path\":\"nodes/n1/qemu-server/100.conf\",\"version\":9}"));
        g_assert_null(strstr(text, "lock: backup"));
    }
}

static void
test_stale_is_refused(Bench *bench, gconstpointer data)
{
    g_autoptr(HaCommit) commit = ha_commit_new("ha_manager_lock", (HaGeneration){ 4, 1 });
    HaChange *change = ha_commit_add(commit, HA_CHANGE_SET_REQUEST, "vm:100");
    g_autoptr(GError) error = NULL;

    change->text = g_strdup("started");
    change->version = 4; /* it is at 5 */
    g_assert_null(update_text(bench, commit, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_CONFLICT);
}

static void
test_several_in_one_file(Bench *bench, gconstpointer data)
{
    g_autoptr(HaCommit) commit = ha_commit_new("ha_manager_lock", (HaGeneration){ 4, 1 });
    static const char *const sids[] = { "vm:100", "vm:101" };
    g_autoptr(GError) error = NULL;

    for (size_t i = 0; i < G_N_ELEMENTS(sids); i++) {
        HaChange *change = ha_commit_add(commit, HA_CHANGE_SET_REQUEST, sids[i]);
        change->text = g_strdup("disabled");
        change->version = 5;
    }
    HaChange *change = ha_commit_add(commit, HA_CHANGE_COMMANDS, NULL);
    change->version = 7;
    change->count = 1;
    g_autofree char *text = update_text(bench, commit, &error);
    g_assert_no_error(error);
    g_test_message("%s", text);
    g_assert_nonnull(strstr(text, "vm: 100\\n\\tstate disabled\\n\\tmax_restart 2"));
    g_assert_nonnull(strstr(text, "vm: 101\\n\\tfailback 0\\n\\tstate disabled"));
    g_assert_nonnull(strstr(text, "\"text\":\"stop vm:101 5\\n\""));
}

/* A guest that is to leave does so for its disks, not for a CD-ROM, and not for a short while. */
static void
test_lost_storage(Bench *bench, gconstpointer long_lost)
{
    while (ha_mirror_figures(bench->mirror, "n1", STORAGE_STATUS_KEY) == NULL)
        g_main_context_iteration(NULL, TRUE); /* they are asked for now and then */
    g_autoptr(HaWorld) world = ha_world_build(bench->mirror, "n1", "b-1", NULL);
    const HaConfig *config = ha_world_config(world, "vm:100");

    g_assert_false(ha_config_fits(config, "n1"));
    g_assert_true(ha_config_fits(config, "n2"));
    g_assert_true(ha_config_leaves(config, "n1") == (long_lost != NULL));
}

/* A node may die right after a guest was copied: who recovers it must know of that copy by then. */
static void
test_new_copy(Bench *bench, gconstpointer data)
{
    while (g_strcmp0(ha_mirror_figures(bench->mirror, "n2", HA_COPIES_KEY), "old") != 0) {
        g_main_context_iteration(NULL, TRUE);
    }
    copies = "new";
    looks = 0; /* four a second */
    while (g_strcmp0(ha_mirror_figures(bench->mirror, "n2", HA_COPIES_KEY), "new") != 0) {
        g_main_context_iteration(NULL, TRUE);
        g_assert_cmpint(looks, <, 8);
    }
}

/* Without time for more, each call parses one VM's file. */
static void
test_parsed_in_slices(Bench *bench, gconstpointer data)
{
    g_autoptr(GPtrArray) paths = ha_mirror_paths(bench->mirror);
    int guests = 0;

    for (guint i = 0; i < paths->len; i++) {
        if (ha_is_guest_path(paths->pdata[i])) {
            g_assert_false(ha_world_parse_guests(bench->mirror, 0));
            guests++;
        }
    }
    g_assert_cmpint(guests, >, 1);
    g_assert_true(ha_world_parse_guests(bench->mirror, 0));
    test_world(bench, data);
}

/* G7: it may have recorded a planned stop, but not of a VM that runs. */
static void
test_damaged_history(Bench *bench, gconstpointer data)
{
    g_autoptr(GPtrArray) warnings = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(HaWorld) world = ha_world_build(bench->mirror, "n1", "b-1", warnings);

    g_assert_false(ha_world_config(world, "vm:100")->disks.shutdown);
    g_assert_true(ha_world_config(world, "vm:102")->disks.shutdown);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
#define ADD(name, func) g_test_add("/ha/world/" name, Bench, NULL, bench_start, func, bench_stop)
    ADD("snapshot", test_world);
    ADD("parsed-in-slices", test_parsed_in_slices);
    ADD("recovery", test_recovery);
    ADD("approval", test_approval);
    ADD("damaged-history", test_damaged_history);
    ADD("leftover-lock", test_leftover_lock);
    ADD("stale", test_stale_is_refused);
    ADD("several", test_several_in_one_file);
    ADD("storage-lost", test_lost_storage);
    ADD("new-copy", test_new_copy);
    g_test_add("/ha/world/storage-gone", Bench, "gone", bench_start, test_lost_storage, bench_stop);
    return g_test_run();
}
