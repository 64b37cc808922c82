#include "cfs/store/export.h"
#include <errno.h>
#include <gio/gio.h>
#include <sqlite3.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "cfs/core/tree.h"
#include "cfs/store/store.h"
#include "cfs/store/store_chunks.h"

/* STEPS_MAX, in instructions of SQLite, stops a query that a damaged table makes endless. */
enum { DATABASE_MAX_BYTES = 1 << 30, ROW_MAX_BYTES = 2 * TREE_FILE_MAX, STEPS_MAX = 200000000 };

/* Inode 0 is the root, and also the row of the tree's version. Type 4 is a directory, 8 a file. The
 * limits end the recursion in a damaged database. */
static const char query[] =
    "WITH RECURSIVE paths(inode, type, path) AS ("
    " SELECT inode, type, name FROM tree WHERE parent = 0 AND inode != 0"
    " UNION ALL SELECT tree.inode, tree.type, path || '/' || name FROM paths JOIN tree"
    "  ON tree.parent = paths.inode WHERE paths.type = 4 AND length(path) < 4096 LIMIT 300000)"
    " SELECT path, data, paths.type FROM paths JOIN tree USING (inode)"
    " WHERE paths.type IN (8, " G_STRINGIFY(STORE_CHUNKED_FILE) ")";

static const char *const suffixes[] = { "", "-wal", "-shm", "-journal" };

static bool
copy_part(const char *database, const char *copy, const char *suffix, GError **error)
{
    g_autofree char *from_path = g_strconcat(database, suffix, NULL);
    g_autofree char *to_path = g_strconcat(copy, suffix, NULL);
    g_autoptr(GFile) from = g_file_new_for_path(from_path);
    g_autoptr(GFile) to = g_file_new_for_path(to_path);
    struct stat info;

    if (stat(from_path, &info) != 0) {
        return (suffix[0] != '\0' && errno == ENOENT)
               || q_set_error_errno(error, errno, "cannot read '%s'", from_path);
    }
    /* A disk image that was named by mistake must not fill the temporary directory. */
    if (!S_ISREG(info.st_mode) || info.st_size > DATABASE_MAX_BYTES) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "not a readable config.db: '%s' is not a regular file of at most 1 GiB",
                           from_path);
    }
    return g_file_copy(from, to, G_FILE_COPY_TARGET_DEFAULT_PERMS, NULL, NULL, NULL, error);
}

static int
interrupt(void *unused)
{
    return 1;
}

static void
limit_database(sqlite3 *db)
{
    sqlite3_db_config(db, SQLITE_DBCONFIG_DEFENSIVE, 1, NULL);
    sqlite3_db_config(db, SQLITE_DBCONFIG_TRUSTED_SCHEMA, 0, NULL);
    sqlite3_db_config(db, SQLITE_DBCONFIG_ENABLE_VIEW, 0, NULL);
    sqlite3_limit(db, SQLITE_LIMIT_LENGTH, ROW_MAX_BYTES);
    sqlite3_progress_handler(db, STEPS_MAX, interrupt, NULL);
}

/* A file whose directory is lost, such as a VM's configuration, must not be left out silently. */
static bool
check_complete(sqlite3 *db, int64_t found, GError **error)
{
    static const char count[] = "SELECT count(*) FROM tree WHERE type != 4 AND inode != 0";
    sqlite3_stmt *row = NULL;
    int64_t stored = -1;

    if (sqlite3_prepare_v2(db, count, -1, &row, NULL) == SQLITE_OK
        && sqlite3_step(row) == SQLITE_ROW) {
        stored = sqlite3_column_int64(row, 0);
    }
    sqlite3_finalize(row);
    return stored == found
           || q_set_error(error, Q_ERROR_INVALID,
                          "the database is damaged: not every entry is a file in a directory; take "
                          "a new copy, or import a copy of /etc/pve");
}

/* Returns: (transfer full): NULL if its chunks cannot be read */
static GBytes *
read_content(sqlite3 *db, sqlite3_stmt *row)
{
    if (sqlite3_column_int(row, 2) != STORE_CHUNKED_FILE) {
        const void *data = sqlite3_column_blob(row, 1);

        return g_bytes_new(data, sqlite3_column_bytes(row, 1));
    }
    g_autoptr(StoreChunks) chunks = store_chunks_new(db);
    GBytes *content = NULL;

    store_chunks_read(chunks, "", (const char *)sqlite3_column_text(row, 1), TREE_FILE_MAX,
                      &content);
    return content;
}

static GVariant *
read_files(const char *path, GError **error)
{
    g_autoptr(GVariantBuilder) files = g_variant_builder_new(G_VARIANT_TYPE(CFS_EXPORT_TYPE));
    sqlite3 *db = NULL;
    sqlite3_stmt *rows = NULL;
    int status = sqlite3_open_v2(path, &db, SQLITE_OPEN_READWRITE, NULL);
    int64_t count = 0;
    size_t bytes = 0;

    if (status == SQLITE_OK) {
        limit_database(db);
        /* Without it, the query reads the whole table for each directory. */
        sqlite3_exec(db, "PRAGMA synchronous = OFF; CREATE INDEX export_parent ON tree (parent)",
                     NULL, NULL, NULL);
        status = sqlite3_prepare_v2(db, query, -1, &rows, NULL);
    }
    while (rows != NULL && (status = sqlite3_step(rows)) == SQLITE_ROW) {
        const char *name = (const char *)sqlite3_column_text(rows, 0);
        g_autoptr(GBytes) content = read_content(db, rows);
        gsize size = 0;

        if (content == NULL) {
            status = SQLITE_DONE; /* check_complete() reports it */
            break;
        }
        const void *data = g_bytes_get_data(content, &size);
        bytes += size + (name != NULL ? strlen(name) : 0);
        if (++count > TREE_ENTRIES_MAX || bytes > TREE_BYTES_MAX + TREE_RESERVE_BYTES) {
            break;
        }
        g_variant_builder_add(files, "(^ay@ay)", name != NULL ? name : "",
                              g_variant_new_fixed_array(G_VARIANT_TYPE_BYTE, data, size, 1));
    }
    if (status == SQLITE_ROW) {
        q_set_error(error, Q_ERROR_INVALID, CFS_EXPORT_TOO_LARGE);
    } else if (status != SQLITE_DONE) {
        q_set_error(error, Q_ERROR_INVALID, "not a readable config.db: %s", sqlite3_errmsg(db));
    }
    sqlite3_finalize(rows);
    bool ok = status == SQLITE_DONE && check_complete(db, count, error);
    sqlite3_close(db);
    return ok ? g_variant_ref_sink(g_variant_builder_end(files)) : NULL;
}

GVariant *
cfs_export(const char *database, GError **error)
{
    g_autofree char *folder = g_dir_make_tmp("quorate-export-XXXXXX", error);

    if (folder == NULL) {
        return NULL;
    }
    g_autofree char *copy = g_build_filename(folder, "config.db", NULL);
    GVariant *files =
        copy_part(database, copy, "", error) && copy_part(database, copy, "-wal", error)
                && (store_file_check_format(copy, NULL)
                    || q_set_error(error, Q_ERROR_UNSUPPORTED,
                                   "'%s' is from a newer release of Quorate: import it with that "
                                   "release",
                                   database))
            ? read_files(copy, error)
            : NULL;
    for (size_t i = 0; i < G_N_ELEMENTS(suffixes); i++) {
        g_autofree char *path = g_strconcat(copy, suffixes[i], NULL);
        unlink(path);
    }
    rmdir(folder);
    return files;
}
