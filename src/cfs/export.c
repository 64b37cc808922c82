#include "cfs/export.h"
#include <gio/gio.h>
#include <sqlite3.h>
#include <unistd.h>

/* Inode 0 is the root, and also the row of the tree's version. Type 4 is a directory, 8 a file. The
 * limits end the recursion in a damaged database. */
static const char query[] =
    "WITH RECURSIVE paths(inode, type, path) AS ("
    " SELECT inode, type, name FROM tree WHERE parent = 0 AND inode != 0"
    " UNION ALL SELECT tree.inode, tree.type, path || '/' || name FROM paths JOIN tree"
    "  ON tree.parent = paths.inode WHERE paths.type = 4 AND length(path) < 4096 LIMIT 1000000)"
    " SELECT path, data FROM paths JOIN tree USING (inode) WHERE paths.type = 8";

static const char *const suffixes[] = { "", "-wal", "-shm" };

static bool
copy_part(const char *database, const char *copy, const char *suffix, GError **error)
{
    g_autofree char *from_path = g_strconcat(database, suffix, NULL);
    g_autofree char *to_path = g_strconcat(copy, suffix, NULL);
    g_autoptr(GFile) from = g_file_new_for_path(from_path);
    g_autoptr(GFile) to = g_file_new_for_path(to_path);

    return (suffix[0] != '\0' && access(from_path, F_OK) != 0)
           || g_file_copy(from, to, G_FILE_COPY_TARGET_DEFAULT_PERMS, NULL, NULL, NULL, error);
}

static GVariant *
read_files(const char *path, GError **error)
{
    g_autoptr(GVariantBuilder) files = g_variant_builder_new(G_VARIANT_TYPE(CFS_EXPORT_TYPE));
    sqlite3 *db = NULL;
    sqlite3_stmt *rows = NULL;
    int status = sqlite3_open_v2(path, &db, SQLITE_OPEN_READWRITE, NULL);

    if (status == SQLITE_OK) {
        status = sqlite3_prepare_v2(db, query, -1, &rows, NULL);
    }
    while (rows != NULL && (status = sqlite3_step(rows)) == SQLITE_ROW) {
        const char *name = (const char *)sqlite3_column_text(rows, 0);
        const void *data = sqlite3_column_blob(rows, 1);
        gsize size = (gsize)sqlite3_column_bytes(rows, 1);

        g_variant_builder_add(files, "(^ay@ay)", name != NULL ? name : "",
                              g_variant_new_fixed_array(G_VARIANT_TYPE_BYTE, data, size, 1));
    }
    if (status != SQLITE_DONE) {
        q_set_error(error, Q_ERROR_INVALID, "not a readable config.db: %s", sqlite3_errmsg(db));
    }
    sqlite3_finalize(rows);
    sqlite3_close(db);
    return status == SQLITE_DONE ? g_variant_ref_sink(g_variant_builder_end(files)) : NULL;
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
            ? read_files(copy, error)
            : NULL;
    for (size_t i = 0; i < G_N_ELEMENTS(suffixes); i++) {
        g_autofree char *path = g_strconcat(copy, suffixes[i], NULL);
        unlink(path);
    }
    rmdir(folder);
    return files;
}
