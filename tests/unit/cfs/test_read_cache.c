#include "cfs/client/client_link.h"
#include "cfs/client/read_cache.h"
#include "socket_world.h"

/* Returns: how many requests reading all of it took */
static uint64_t
assert_reads(CfsClient *client, const char *file, guint entries, const char *status)
{
    uint64_t before = client->last_id;
    g_autoptr(GError) error = NULL;
    g_autofree char *text = cfs_read(client, "dir/file", NULL, NULL, &error);
    g_autoptr(GPtrArray) list = cfs_list(client, "dir", NULL);
    g_autofree char *value = cfs_status_get(client, NULL, "key", NULL);

    g_assert_cmpstr(text, ==, file);
    g_assert_cmpint(g_error_matches(error, Q_ERROR, Q_ERROR_NOT_FOUND), ==, file == NULL);
    g_assert_cmpuint(list->len, ==, entries);
    g_assert_cmpstr(value, ==, status);
    return client->last_id - before;
}

/* On a busy machine the daemon can miss a beat, and requests are then sent. */
static void
await_cached(CfsClient *client, const char *file, guint entries, const char *status)
{
    while (assert_reads(client, file, entries, status) > 0) {
        g_usleep(10 * G_TIME_SPAN_MILLISECOND);
    }
}

static void
test_cache(const char *socket)
{
    cfs_read_cache_enable(socket);
    g_autoptr(CfsClient) writer = socket_connect(socket);
    g_autoptr(CfsClient) reader = socket_connect(socket);
    CfsTxn *txn = cfs_txn_new();

    g_assert_cmpstr(cfs_client_node(reader), ==, cfs_client_node(writer));
    cfs_txn_mkdir(txn, "dir");
    g_assert_true(cfs_txn_commit(writer, txn, NULL, NULL));
    await_cached(reader, NULL, 0, NULL);

    for (int i = 0; i < 20; i++) { /* what is acknowledged is read at once */
        g_autofree char *text = g_strdup_printf("%d", i);

        g_assert_true(cfs_write(writer, "dir/file", text, CFS_ANY, NULL));
        g_assert_true(cfs_status_set(writer, "key", text, NULL));
        g_assert_cmpuint(assert_reads(reader, text, 1, text), ==, 3);
        await_cached(reader, text, 1, text);
    }

    socket_restart_daemon(); /* status keys do not survive it */
    for (char *value = NULL; (value = cfs_status_get(reader, NULL, "key", NULL)) != NULL;) {
        g_free(value);
        g_usleep(10 * G_TIME_SPAN_MILLISECOND);
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    socket_test("read-cache", test_cache);
    return g_test_run();
}
