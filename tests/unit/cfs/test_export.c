#include <sqlite3.h>
#include <unistd.h>
#include "cfs/store/export.h"

#define TREE                                                                                       \
    "CREATE TABLE tree (inode INTEGER PRIMARY KEY, parent, type, name, data);"                     \
    "INSERT INTO tree VALUES (0, 0, 8, '__version__', NULL), (1, 0, 4, 'nodes', NULL),"            \
    " (2, 1, 8, 'a', 'text');"

#define CHUNKED(list)                                                                              \
    TREE "CREATE TABLE quorate_chunks (id INTEGER PRIMARY KEY, data);"                             \
         "INSERT INTO quorate_chunks VALUES (1, 't'), (2, 'e'), (3, 'x');"                         \
         "UPDATE tree SET type = 9, data = 'chunks:" list "' WHERE inode = 2"

typedef struct {
    const char *name, *sql;
    const char *refusal; /* (nullable): a part of the error message */
    off_t size;          /* of the file, if it is not 0 */
} Case;

static const Case cases[] = {
    { "/cfs/export/valid", TREE },
    { "/cfs/export/chunks", CHUNKED("1-3,1") },
    { "/cfs/export/missing-chunk", CHUNKED("1-9000000000"), "damaged" },
    { "/cfs/export/orphan", TREE "INSERT INTO tree VALUES (3, 9, 8, '100.conf', '')", "damaged" },
    { "/cfs/export/unknown-type", TREE "INSERT INTO tree VALUES (3, 1, 10, 'b', '')", "damaged" },
    { "/cfs/export/large-file", TREE "INSERT INTO tree VALUES (3, 1, 8, 'b', zeroblob(3000000))",
      "too big" },
    { "/cfs/export/large-database", TREE, "at most 1 GiB", (off_t)2 << 30 },
    { "/cfs/export/endless-view",
      "CREATE VIEW tree AS WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n)"
      " SELECT i AS inode, 7 AS parent, 8 AS type, 'a' AS name, '' AS data FROM n",
      "not a readable" },
};

static void
test_export(gconstpointer data)
{
    const Case *each = data;
    g_autofree char *directory = g_dir_make_tmp("test-export-XXXXXX", NULL);
    g_autofree char *path = g_build_filename(directory, "config.db", NULL);
    g_autoptr(GError) error = NULL;
    sqlite3 *db = NULL;

    g_assert_cmpint(sqlite3_open(path, &db), ==, SQLITE_OK);
    g_assert_cmpint(sqlite3_exec(db, "PRAGMA synchronous = OFF", NULL, NULL, NULL), ==, SQLITE_OK);
    g_assert_cmpint(sqlite3_exec(db, each->sql, NULL, NULL, NULL), ==, SQLITE_OK);
    sqlite3_close(db);
    g_assert_true(each->size == 0 || truncate(path, each->size) == 0);
    g_autoptr(GVariant) files = cfs_export(path, &error);
    unlink(path);
    rmdir(directory);

    if (each->refusal == NULL) {
        g_assert_no_error(error);
        g_assert_cmpuint(g_variant_n_children(files), ==, 1);
        g_autoptr(GVariant) content = NULL;
        g_variant_get_child(files, 0, "(^ay@ay)", NULL, &content);
        g_assert_cmpmem(g_variant_get_data(content), g_variant_get_size(content), "text", 4);
    } else {
        g_assert_error(error, Q_ERROR, Q_ERROR_INVALID);
        g_test_message("%s", error->message);
        g_assert_true(g_regex_match_simple(each->refusal, error->message, 0, 0));
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_add_data_func(cases[i].name, &cases[i], test_export);
    }
    return g_test_run();
}
