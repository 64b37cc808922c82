#include <glib/gstdio.h>
#include <string.h>
#include <unistd.h>
#include "base/random.h"
#include "history/core/exchange.h"
#include "history/core/expire.h"
#include "history/core/files.h"
#include "history/store/store.h"

enum { NODES = 3 };

/* @size_bytes 0: the file is deleted. The time is the number. */
static void
record(HistoryLog *log, const char *path, uint64_t number, size_t size_bytes, const char *user)
{
    g_autoptr(GBytes) content =
        size_bytes > 0 ? history_bytes(g_strdup_printf("%*u", (int)size_bytes, (unsigned)number))
                       : NULL;
    HistoryVersion *version = history_version_new(path, number, content, (int64_t)number, "node1");

    g_free(version->user);
    version->user = g_strdup(user);
    version->source = *user != '\0' ? HISTORY_BY_COMMAND : HISTORY_SEEN;
    version->is_creation = true;
    history_log_add(log, version);
}

static guint
count_changes(const HistoryLog *log, const char *key)
{
    g_autoptr(GArray) changes = history_log_changes(log, key);

    return changes->len;
}

static uint64_t
checked_digest(const HistoryLog *log)
{
    g_autoptr(GPtrArray) all = history_log_versions(log);
    uint64_t digest = 0;

    for (guint i = 0; i < all->len; i++) {
        g_autoptr(GBytes) content = NULL;

        g_assert_true(history_log_content(log, all->pdata[i], &content, NULL));
        g_assert_true(content == NULL || history_version_has_content(all->pdata[i], content));
        digest += history_version_digest(all->pdata[i]);
    }
    return digest;
}

static void
test_ignored(void)
{
    static const char *const paths[] = { "ha/manager_status",
                                         "ha/crm_commands",
                                         "ha/sync/100",
                                         "ha/branches/100",
                                         "nodes/a/lrm_status",
                                         "priv/lock/x",
                                         "priv/operations/100",
                                         "priv/join-tokens.json",
                                         "backup-success.json",
                                         "firewall/.good/cluster.fw",
                                         ".storage.cfg.swp",
                                         "storage.cfg~",
                                         "4913",
                                         "sedAb12Cd",
                                         "user.cfg.tmp.7" };

    for (size_t i = 0; i < G_N_ELEMENTS(paths); i++) {
        g_test_message("%s", paths[i]);
        g_assert_cmpint(history_kind(paths[i]), ==, HISTORY_IGNORED);
    }
}

static void
test_expiry(void)
{
    g_autoptr(HistoryLog) log = history_log_new();
    HistoryLimits limits = { 100000, 1 << 20 };
    uint64_t number = 0;

    for (int i = 0; i < 5; i++) {
        record(log, "user.cfg", ++number, 20000, "root@pam");
    }
    for (int i = 0; i < 500; i++) {
        g_autofree char *path = g_strdup_printf("firewall/%d.fw", 100 + i);

        record(log, "busy.cfg", ++number, 10000, "root@pam");
        record(log, path, ++number, 10000, "eve@pve");
        record(log, path, ++number, 0, "eve@pve");
        if (i % 50 == 49) {
            history_expire(log, limits, (int64_t)number);
        }
    }
    g_autoptr(GPtrArray) all = history_log_versions(log);
    g_assert_cmpuint(all->len - g_hash_table_size(log->files), <=, limits.size_bytes / 10000);
    g_assert_cmpuint(count_changes(log, "user.cfg"), ==, 5);
    g_assert_cmpuint(count_changes(log, "busy.cfg"), >, 5);

    history_expire(log, limits, limits.age_s + 4);
    g_assert_cmpuint(count_changes(log, "user.cfg"), ==, 2);
    record(log, "user.cfg", 1, 20000, "root@pam"); /* from a node that was off */
    g_assert_cmpuint(count_changes(log, "user.cfg"), ==, 2);
}

typedef struct {
    HistoryLog *log;
    HistoryExchange *exchange;
    GQueue sent;
} Node;

static void
on_send(GBytes *message, gpointer node)
{
    g_queue_push_tail(&((Node *)node)->sent, message);
}

/* Returns: whether a node has more to do */
static bool
step_all(Node *nodes, int64_t now_ms, QRandom *random, double loss)
{
    bool busy = false;

    for (uint32_t n = 0; n < NODES; n++) {
        busy |= history_exchange_step(nodes[n].exchange, now_ms) != INT64_MAX;
        while (nodes[n].sent.length > 0) {
            g_autoptr(GBytes) message = g_queue_pop_head(&nodes[n].sent);

            for (uint32_t to = 0; to < NODES; to++) {
                if (to != n && !q_random_chance(random, loss)) {
                    history_exchange_receive(nodes[to].exchange, n + 1, message);
                }
            }
            busy = true;
        }
    }
    return busy;
}

static void
converge(uint64_t seed)
{
    g_autoptr(HistoryLog) expected = history_log_new();
    Node nodes[NODES] = { 0 };
    int64_t now_ms = 0;
    QRandom random;

    q_random_seed(&random, seed);
    for (uint32_t n = 0; n < NODES; n++) {
        nodes[n].log = history_log_new();
        nodes[n].exchange = history_exchange_new(nodes[n].log, 7, n + 1, on_send, &nodes[n]);
    }
    for (uint64_t number = 1; number <= 100; number++) {
        g_autofree char *path = g_strdup_printf("%d.cfg", (int)q_random_below(&random, 5));
        size_t size = q_random_below(&random, 4) * (q_random_chance(&random, 0.1) ? 32768 : 10);

        record(expected, path, number, size, "ada@pve");
        record(nodes[q_random_below(&random, NODES)].log, path, number, size, "ada@pve");
        record(nodes[q_random_below(&random, NODES)].log, path, number, size, "");
        step_all(nodes, now_ms += q_random_between(&random, 1, 1500), &random, 0.3);
    }
    history_exchange_restart(
        nodes[0].exchange); /* Corosync loses messages only before a new view */
    while (step_all(nodes, now_ms += 100, &random, 0)) {
        g_assert_cmpint(now_ms, <, 1000000);
    }
    for (uint32_t n = 0; n < NODES; n++) {
        g_assert_cmpuint(checked_digest(nodes[n].log), ==, checked_digest(expected));
        history_exchange_free(nodes[n].exchange);
        history_log_free(nodes[n].log);
    }
}

static void
test_exchange(void)
{
    for (uint64_t seed = 1; seed <= 30; seed++) {
        converge(seed);
    }
}

static bool
file_has(const char *path, const char *word)
{
    g_autofree char *content = NULL;
    gsize length = 0;

    g_assert_true(g_file_get_contents(path, &content, &length, NULL));
    return memmem(content, length, word, strlen(word)) != NULL;
}

static void
record_text(HistoryLog *log, uint64_t number, const char *text)
{
    g_autoptr(GBytes) content = history_bytes(g_strdup(text));

    history_log_add(log, history_version_new("notes.txt", number, content, (int64_t)number, "a"));
}

/* The last node is offline from before the password is removed until after it is erased. With
 * @expires, even the version that bears the mark is gone by then. */
static void
test_erasure(gconstpointer expires)
{
    g_autofree char *directory = g_dir_make_tmp("history-XXXXXX", NULL);
    HistoryStore *stores[NODES];
    char *paths[NODES];
    Node nodes[NODES] = { 0 };
    QRandom random;

    q_random_seed(&random, 1);
    for (uint32_t n = 0; n < NODES; n++) {
        paths[n] = g_strdup_printf("%s/%u", directory, n);
        stores[n] = history_store_open(paths[n], true, NULL);
        history_store_rewind(stores[n], 7, 0);
        nodes[n].log = history_store_log(stores[n]);
        nodes[n].exchange = history_exchange_new(nodes[n].log, 7, n + 1, on_send, &nodes[n]);
        record_text(nodes[n].log, 1, "the password");
        record(nodes[n].log, "other.cfg", 2, 10, "ada@pve");
        g_assert_true(history_store_save(stores[n], NULL) && file_has(paths[n], "password"));
    }
    record_text(nodes[0].log, 3, "clean");
    record_text(nodes[1].log, 3, "clean");
    g_assert_false(history_log_erase(nodes[2].log, "notes.txt", 3));
    g_assert_true(history_log_erase(nodes[0].log, "notes.txt", 3));
    if (expires != NULL) {
        record_text(nodes[0].log, 4, "cleaner");
        history_expire(nodes[0].log, (HistoryLimits){ 1, 1 << 20 }, 100);
    }
    for (int64_t now_ms = 0; step_all(nodes, now_ms, &random, 0); now_ms += 100) {
        g_assert_cmpint(now_ms, <, 100000);
    }
    for (uint32_t n = 0; n < NODES; n++) {
        g_assert_true(history_store_save(stores[n], NULL));
        g_assert_false(file_has(paths[n], "password"));
        g_assert_true(file_has(paths[n], "clean"));
        g_autoptr(HistoryStore) reopened = history_store_open(paths[n], true, NULL);
        record_text(history_store_log(reopened), 1, "the password");
        g_assert_cmpuint(checked_digest(history_store_log(reopened)), ==,
                         checked_digest(nodes[0].log));
        g_assert_nonnull(history_log_find(nodes[n].log, "other.cfg", 2));
    }
    for (uint32_t n = 0; n < NODES; n++) {
        history_exchange_free(nodes[n].exchange);
        history_store_free(stores[n]);
        g_unlink(paths[n]);
        g_free(paths[n]);
    }
    g_rmdir(directory);
}

/* A power cut may end the file at any byte. */
static void
test_torn_file(void)
{
    g_autofree char *directory = g_dir_make_tmp("history-XXXXXX", NULL);
    g_autofree char *path = g_build_filename(directory, "log", NULL);
    g_autoptr(HistoryStore) store = history_store_open(path, true, NULL);
    uint64_t digests[6] = { 0 };
    off_t sizes[6] = { 0 };
    GStatBuf status;

    history_store_rewind(store, 7, 0);
    for (int i = 1; i <= 5; i++) {
        record(history_store_log(store), "a.cfg", i, 20, "ada@pve");
        g_assert_true(history_store_save(store, NULL));
        g_assert_no_errno(g_stat(path, &status));
        sizes[i] = status.st_size;
        digests[i] = checked_digest(history_store_log(store));
    }
    for (off_t size = sizes[5], whole = 5; size >= 0; size--) {
        g_assert_no_errno(truncate(path, size));
        g_autoptr(HistoryStore) torn = history_store_open(path, true, NULL);
        whole -= size < sizes[whole];
        g_assert_cmpuint(checked_digest(history_store_log(torn)), ==, digests[whole]);
    }
    g_unlink(path);
    g_rmdir(directory);
}

static void
test_newer_file(void)
{
    g_autofree char *directory = g_dir_make_tmp("quorate-history-XXXXXX", NULL);
    g_autofree char *path = g_build_filename(directory, "history.log", NULL);
    g_autoptr(GError) error = NULL;

    g_assert_true(g_file_set_contents(path, "AQHIST02 another layout", -1, NULL));
    g_assert_null(history_store_open(path, true, &error));
    g_assert_error(error, Q_ERROR, Q_ERROR_UNSUPPORTED);
    g_assert_true(g_file_set_contents(path, "AQHISTxx overwritten", -1, NULL));
    g_autoptr(HistoryStore) damaged = history_store_open(path, true, NULL);
    g_assert_true(history_store_was_damaged(damaged));
    g_unlink(path);
    g_rmdir(directory);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/history/ignored", test_ignored);
    g_test_add_func("/history/expiry", test_expiry);
    g_test_add_func("/history/exchange", test_exchange);
    g_test_add_data_func("/history/erasure", NULL, test_erasure);
    g_test_add_data_func("/history/expired-erasure", "", test_erasure);
    g_test_add_func("/history/torn-file", test_torn_file);
    g_test_add_func("/history/newer-file", test_newer_file);
    return g_test_run();
}
