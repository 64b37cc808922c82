#include <fcntl.h>
#include <string.h>
#include "cfs/client/generation_json.h"
#include "cfs/core/tree.h"
#include "sys/clock.h"
#include "socket_world.h"

/* What a client may ask of the control socket. */

/* ------------------------------------------------------------------ files */

static void
test_files(const char *socket)
{
    g_autoptr(CfsClient) client = socket_connect(socket);
    g_autoptr(GError) error = NULL;
    uint64_t version = 0;
    size_t length = 0;

    g_assert_cmpstr(cfs_client_node(client), !=, "");
    g_assert_cmpstr(cfs_client_cluster(client), ==, "");
    g_assert_true(cfs_quorate(client, NULL));

    CfsTxn *txn = cfs_txn_new();
    cfs_txn_mkdir(txn, "ha");
    cfs_txn_write(txn, "ha/resources.cfg", "vm: 100\n");
    g_assert_true(cfs_txn_commit(client, txn, NULL, &error));
    g_assert_no_error(error);

    g_autofree char *text = cfs_read(client, "ha/resources.cfg", &version, &length, &error);
    g_assert_cmpstr(text, ==, "vm: 100\n");
    g_assert_cmpuint(length, ==, 8);
    g_assert_cmpuint(version, >, 0);
    g_assert_false(cfs_write(client, "ha/resources.cfg", "x", version + 1, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_CONFLICT);
    g_assert_nonnull(strstr(error->message, "ha/resources.cfg"));
    g_clear_error(&error);
    g_assert_true(cfs_write(client, "ha/resources.cfg", "x", version, &error));
    g_assert_false(cfs_write(client, "ha/resources.cfg", "y", CFS_ABSENT, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_CONFLICT);
    g_clear_error(&error);

    g_autofree char *none = cfs_read(client, "ha/none", NULL, NULL, &error);
    g_assert_null(none);
    g_assert_error(error, Q_ERROR, Q_ERROR_NOT_FOUND);
    g_clear_error(&error);

    g_autoptr(GPtrArray) entries = cfs_list(client, "ha", &error);
    g_assert_cmpuint(entries->len, ==, 1);
    const CfsEntry *entry = entries->pdata[0];
    g_assert_cmpstr(entry->name, ==, "resources.cfg");
    g_assert_false(entry->is_dir);
    g_assert_cmpuint(entry->size_bytes, ==, 1);

    g_autofree char *members = cfs_read(client, ".members", NULL, NULL, &error);
    g_assert_nonnull(strstr(members, cfs_client_node(client)));
}

/* All or nothing: the failing change is named, the others did not happen. */
static void
test_all_or_nothing(const char *socket)
{
    g_autoptr(CfsClient) client = socket_connect(socket);
    g_autoptr(GError) error = NULL;
    CfsTxn *txn = cfs_txn_new();

    cfs_txn_write(txn, "one", "1");
    cfs_txn_remove(txn, "two");
    g_assert_false(cfs_txn_commit(client, txn, NULL, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_NOT_FOUND);
    g_assert_nonnull(strstr(error->message, "two"));
    g_clear_error(&error);
    g_autofree char *one = cfs_read(client, "one", NULL, NULL, &error);
    g_assert_null(one);
}

static void
test_long_content(const char *socket)
{
    g_autoptr(CfsClient) client = socket_connect(socket);
    g_autoptr(GError) error = NULL;
    g_autofree char *big = g_malloc(TREE_FILE_MAX);
    size_t length = 0;

    for (size_t i = 0; i < TREE_FILE_MAX; i++) {
        big[i] = i * 7919 >> 3; /* no UTF-8 */
    }
    CfsTxn *txn = cfs_txn_new();
    cfs_txn_write_bytes(txn, "big", big, TREE_FILE_MAX);
    g_assert_true(cfs_txn_commit(client, txn, NULL, &error));
    g_assert_no_error(error);
    txn = cfs_txn_new();
    cfs_txn_write_bytes(txn, "half", big, TREE_FILE_MAX / 2);
    cfs_txn_write_bytes(txn, "third", big, TREE_FILE_MAX / 3);
    cfs_txn_write(txn, "small", "s");
    g_assert_true(cfs_txn_commit(client, txn, NULL, &error));
    g_assert_no_error(error);
    g_autofree char *back = cfs_read(client, "big", NULL, &length, &error);
    g_assert_no_error(error);
    g_assert_cmpmem(back, length, big, TREE_FILE_MAX);
    g_autofree char *half = cfs_read(client, "half", NULL, &length, &error);
    g_assert_cmpmem(half, length, big, TREE_FILE_MAX / 2);
    g_autofree char *third = cfs_read(client, "third", NULL, &length, &error);
    g_assert_cmpmem(third, length, big, TREE_FILE_MAX / 3);

    g_autofree char *bigger = g_malloc0(TREE_FILE_MAX + 1);
    txn = cfs_txn_new();
    cfs_txn_write_bytes(txn, "bigger", bigger, TREE_FILE_MAX + 1);
    g_assert_false(cfs_txn_commit(client, txn, NULL, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_FULL);
}

static void
test_long_list(const char *socket)
{
    g_autoptr(CfsClient) client = socket_connect(socket);
    g_autoptr(GError) error = NULL;

    for (int part = 0; part < 4; part++) {
        CfsTxn *txn = cfs_txn_new();
        for (int i = 0; i < 500; i++) {
            g_autofree char *path = g_strdup_printf("a-file-with-a-longer-name-%d-%d", part, i);
            cfs_txn_create(txn, path, "x");
        }
        g_assert_true(cfs_txn_commit(client, txn, NULL, &error));
        g_assert_no_error(error);
    }
    g_autoptr(GPtrArray) entries = cfs_list(client, "", &error);
    g_assert_no_error(error);
    g_assert_cmpuint(entries->len, ==, 2000);
}

/* ------------------------------------------------------------------ records, leases, status */

static void
test_records(const char *socket)
{
    g_autoptr(CfsClient) client = socket_connect(socket);
    g_autoptr(GError) error = NULL;
    CfsTxn *txn = cfs_txn_new();

    cfs_txn_if_run(txn, 100, NULL);
    cfs_txn_run(txn, 100, "node1", "boot", "start-1", (CfsGeneration){ 0, 0 });
    g_assert_true(cfs_txn_commit(client, txn, NULL, &error));
    g_assert_no_error(error);
    txn = cfs_txn_new();
    cfs_txn_if_run(txn, 100, NULL);
    cfs_txn_run(txn, 100, "node2", "boot", "start-2", (CfsGeneration){ 0, 0 });
    g_assert_false(cfs_txn_commit(client, txn, NULL, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_CONFLICT);
    g_clear_error(&error);

    g_autoptr(GPtrArray) runs = cfs_runs(client, 100, &error);
    g_assert_cmpuint(runs->len, ==, 1);
    const CfsRun *run = runs->pdata[0];
    g_assert_cmpstr(run->start_id, ==, "start-1");
    g_assert_false(run->dead);
    txn = cfs_txn_new();
    cfs_txn_if_run(txn, 100, "start-1");
    cfs_txn_run_clear(txn, 100);
    g_assert_true(cfs_txn_commit(client, txn, NULL, &error));
    g_autoptr(GPtrArray) none = cfs_runs(client, 0, &error);
    g_assert_cmpuint(none->len, ==, 0);
}

static void
test_leases(const char *socket)
{
    g_autoptr(CfsClient) client = socket_connect(socket);
    g_autoptr(GError) error = NULL;
    CfsGeneration first, second;

    g_assert_true(cfs_lease_take(client, "ha_manager_lock", &first, NULL, &error));
    g_assert_no_error(error);
    g_assert_cmpuint(first.epoch, >, 0);

    JsonObject *arguments = json_object_new();
    int64_t sent_ms = q_clock_boot_ms();
    json_object_set_string_member(arguments, "name", "ha_manager_lock");
    json_object_set_int_member(arguments, "sent_ms", sent_ms);
    cfs_generation_to_json(arguments, "generation", first);
    g_autoptr(JsonObject) heard =
        cfs_client_call(client, "lease.renew", arguments, CFS_TIMEOUT_MS, &error);
    g_assert_no_error(error);
    g_assert_cmpint(q_json_int(heard, "heard_ms", 0), ==, sent_ms);

    g_autoptr(CfsLease) lease = cfs_lease_get(client, "ha_manager_lock", &error);
    g_assert_cmpstr(lease->state, ==, "held");
    g_assert_cmpint(cfs_generation_compare(lease->generation, first), ==, 0);
    g_assert_cmpint(lease->heard_ms, ==, sent_ms);
    g_assert_true(cfs_lease_release(client, "ha_manager_lock", first, &error));
    g_assert_true(cfs_lease_take(client, "ha_manager_lock", &second, NULL, &error));
    g_assert_cmpint(cfs_generation_compare(second, first), >, 0);

    /* Who acts under the old generation changes nothing. */
    CfsTxn *txn = cfs_txn_new();
    cfs_txn_if_lease(txn, "ha_manager_lock", first);
    cfs_txn_write(txn, "late", "x");
    g_assert_false(cfs_txn_commit(client, txn, NULL, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_CONFLICT);
}

static void
set_with_final(CfsClient *client, const char *key, const char *text, const char *final)
{
    JsonObject *arguments = json_object_new();

    json_object_set_string_member(arguments, "key", key);
    json_object_set_string_member(arguments, "text", text);
    json_object_set_string_member(arguments, "final", final);
    g_autoptr(JsonObject) ok =
        cfs_client_call(client, "status.set", arguments, CFS_TIMEOUT_MS, NULL);
    g_assert_nonnull(ok);
}

static bool
has_status(CfsClient *client, const char *key, const char *text)
{
    g_autofree char *value = cfs_status_get(client, NULL, key, NULL);

    return g_strcmp0(value, text) == 0;
}

static void
test_final_status(const char *socket)
{
    g_autoptr(CfsClient) client = socket_connect(socket);
    CfsClient *owner = socket_connect(socket);
    g_autofree char *text = g_strnfill(30000, 't'), *final = g_strnfill(30000, 'f');

    set_with_final(owner, "own", text, final);
    set_with_final(owner, "taken", "old", "exited");
    set_with_final(client, "taken", "new", "exited");
    g_assert_true(has_status(client, "own", text));
    cfs_client_free(owner);
    while (!has_status(client, "own", final)) {
        g_usleep(G_TIME_SPAN_MILLISECOND);
    }
    g_assert_true(has_status(client, "taken", "new"));
}

static void
test_status(const char *socket)
{
    g_autoptr(CfsClient) client = socket_connect(socket);
    g_autoptr(GError) error = NULL;

    g_assert_true(cfs_status_set(client, "nodeip", "10.0.0.1", &error));
    g_autofree char *value = cfs_status_get(client, NULL, "nodeip", &error);
    g_assert_cmpstr(value, ==, "10.0.0.1");
    g_autofree char *version = cfs_read(client, ".version", NULL, NULL, &error);
    g_assert_nonnull(strstr(version, "nodeip"));
    g_assert_true(cfs_status_set(client, "nodeip", "", &error));
    g_autofree char *none = cfs_status_get(client, NULL, "nodeip", &error);
    g_assert_null(none);
    g_clear_error(&error);

    JsonObject *entry = json_object_new();
    json_object_set_string_member(entry, "message", "a \"message\"\n");
    g_autoptr(JsonObject) ok = cfs_client_call(client, "log", entry, CFS_TIMEOUT_MS, &error);
    g_assert_no_error(error);
    g_autoptr(JsonObject) log = cfs_client_call(client, "log.get", NULL, CFS_TIMEOUT_MS, &error);
    JsonArray *rows = q_json_array(log, "data");
    g_assert_cmpuint(json_array_get_length(rows), ==, 1);
    JsonObject *row = json_array_get_object_element(rows, 0);
    g_assert_cmpstr(q_json_string(row, "msg", ""), ==, "a \"message\"#010");
    g_assert_cmpstr(q_json_string(row, "tag", ""), ==, "test");
}

static JsonObject *
token(const char *id, const char *secret)
{
    JsonObject *arguments = json_object_new();

    json_object_set_string_member(arguments, "token", id);
    json_object_set_string_member(arguments, "secret", secret);
    return arguments;
}

static void
test_tokens(const char *socket)
{
    static const char *const bad[][2] = {
        { "", "" },
        { "root@pam!a", "wrong" },
        { "root@pam!a", "" },
        { "root@pam!b", "s" },
        { "root@pam!a", "secre" },
        { "root@pam!a secret", "" },
        { "x", "y\nroot@pam!a secret" },
    };
    g_autoptr(CfsClient) client = socket_connect(socket);
    g_autoptr(GError) error = NULL;
    CfsTxn *txn = cfs_txn_new();

    cfs_txn_mkdir(txn, "priv");
    cfs_txn_write(txn, "priv/token.cfg", "x@pam!b other\nroot@pam!a secret\n");
    g_assert_true(cfs_txn_commit(client, txn, NULL, &error));
    g_autoptr(JsonObject) ok = cfs_client_call(client, "token.check", token("root@pam!a", "secret"),
                                               CFS_TIMEOUT_MS, &error);
    g_assert_no_error(error);
    for (size_t i = 0; i < G_N_ELEMENTS(bad); i++) {
        g_test_message("'%s' '%s'", bad[i][0], bad[i][1]);
        g_autoptr(JsonObject) no = cfs_client_call(
            client, "token.check", token(bad[i][0], bad[i][1]), CFS_TIMEOUT_MS, &error);
        g_assert_null(no);
        g_assert_error(error, Q_ERROR, Q_ERROR_NOT_FOUND);
        g_clear_error(&error);
    }
}

/* ------------------------------------------------------------------ corosync.conf */

static void
test_guarded(const char *socket)
{
    g_autoptr(CfsClient) client = socket_connect(socket);
    g_autoptr(GError) error = NULL;

    g_assert_false(cfs_write(client, "corosync.conf", "totem {", CFS_ANY, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_INVALID);
    g_clear_error(&error);
    g_assert_true(cfs_write(client, "corosync.conf.new", "nonsense }", CFS_ANY, &error));
    CfsTxn *txn = cfs_txn_new();
    cfs_txn_rename(txn, "corosync.conf.new", "corosync.conf");
    g_assert_false(cfs_txn_commit(client, txn, NULL, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_INVALID);
    g_clear_error(&error);
    g_autofree char *none = cfs_read(client, "corosync.conf", NULL, NULL, &error);
    g_assert_null(none);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    socket_test("socket/files", test_files);
    socket_test("socket/all-or-nothing", test_all_or_nothing);
    socket_test("socket/long-content", test_long_content);
    socket_test("socket/long-list", test_long_list);
    socket_test("socket/records", test_records);
    socket_test("socket/leases", test_leases);
    socket_test("socket/status", test_status);
    socket_test("socket/status-final", test_final_status);
    socket_test("socket/tokens", test_tokens);
    socket_test("socket/guarded", test_guarded);
    return g_test_run();
}
