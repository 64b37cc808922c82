#include "../cfs/socket_world.h"
#include "history/lookup.h"

/* Returns: the revision, which is the version of the file */
static uint64_t
write_file(CfsClient *cfs, const char *text)
{
    uint64_t version = 0;

    g_assert_true(cfs_write(cfs, "a.cfg", text, CFS_ANY, NULL));
    g_free(cfs_read(cfs, "a.cfg", &version, NULL, NULL));
    return version;
}

static void
test_lookup(const char *socket)
{
    g_autoptr(CfsClient) cfs = socket_connect(socket);
    uint64_t first = write_file(cfs, "a\nb\nc\n");
    uint64_t second = write_file(cfs, "a\nx\nc\n");
    uint64_t third = write_file(cfs, "y\na\nx\nc\n");
    const uint64_t expected[] = { 0, third, first, second, first, 0 };
    CfsTxn *txn = cfs_txn_new();

    for (unsigned line = 0; line < G_N_ELEMENTS(expected); line++) {
        g_assert_cmpuint(history_line_revision(cfs, "a.cfg", line), ==, expected[line]);
    }
    g_assert_cmpuint(history_deletion_revision(cfs, "a.cfg"), ==, 0);
    cfs_txn_remove(txn, "a.cfg");
    g_assert_true(cfs_txn_commit(cfs, txn, NULL, NULL));
    g_assert_cmpuint(history_deletion_revision(cfs, "a.cfg"), ==, third + 1);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    socket_test("history-lookup", test_lookup);
    return g_test_run();
}
