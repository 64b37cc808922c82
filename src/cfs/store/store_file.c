#include "cfs/store/store_priv.h"
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>
#include "base/wire.h"
#include "cfs/store/store_chunks.h"
#include "cfs/store/store_reserve.h"
#include "cfs/store/store_vfs.h"
#include "sys/fd.h"
#include "sys/file.h"
#include "sys/record.h"

enum {
    /* Small: a change of one entry should not write 4 KiB for each of its pages. */
    PAGE_BYTES = 512,
    /* 16 MiB of log: the pages that many changes share are copied into the file once for all. */
    CHECKPOINT_PAGES = 32000,
    CACHE_KIB = 2048,
    BUSY_MS = 10000,
    COPIES_KEPT = 10,
    SCRUB_RESERVES = 5, /* with less free space, store_reserve_refill() allocates nothing */
    CHUNKED_MIN_BYTES = 16 * 1024,
    OWNER_BYTES = 24, /* an inode as text */
};

/* HA rewrites these files for each change of one resource. All others keep Proxmox VE's layout. */
static const char *const chunked_names[] = { "manager_status", "lrm_status", "resources.cfg",
                                             NULL };

typedef enum {
    SQL_BEGIN,
    SQL_COMMIT,
    SQL_PUT_ENTRY,
    SQL_DROP_ENTRY,
    SQL_PUT_ROW,
    SQL_DROP_ROW,
    SQL_DROP_ALL_ENTRIES,
    SQL_DROP_ALL_ROWS,
    SQL_COUNT,
} Sql;

static const char *const sql_texts[SQL_COUNT] = {
    [SQL_BEGIN] = "BEGIN IMMEDIATE",
    [SQL_COMMIT] = "COMMIT",
    [SQL_PUT_ENTRY] = "REPLACE INTO tree (inode, parent, version, writer, mtime, type, name, data)"
                      " VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8)",
    [SQL_DROP_ENTRY] = "DELETE FROM tree WHERE inode = ?1",
    [SQL_PUT_ROW] = "REPLACE INTO quorate (key, value) VALUES (?1, ?2)",
    [SQL_DROP_ROW] = "DELETE FROM quorate WHERE key = ?1",
    [SQL_DROP_ALL_ENTRIES] = "DELETE FROM tree",
    [SQL_DROP_ALL_ROWS] = "DELETE FROM quorate",
};

#define UNDO_PREFIX "undo/"          /* as in core/disk.c */
#define VERSION_ROW "record/version" /* the cluster version */
#define ENTRIES_SQL "SELECT inode, parent, version, writer, mtime, type, name, data FROM tree"

/* Source of the layout of `tree`: Proxmox VE documentation, pmxcfs, and existing databases. */
static const char *const schema =
    "CREATE TABLE IF NOT EXISTS tree ("
    " inode INTEGER PRIMARY KEY NOT NULL CHECK (typeof(inode) = 'integer'),"
    " parent INTEGER NOT NULL CHECK (typeof(parent) = 'integer'),"
    " version INTEGER NOT NULL CHECK (typeof(version) = 'integer'),"
    " writer INTEGER NOT NULL CHECK (typeof(writer) = 'integer'),"
    " mtime INTEGER NOT NULL CHECK (typeof(mtime) = 'integer'),"
    " type INTEGER NOT NULL CHECK (typeof(type) = 'integer'),"
    " name TEXT NOT NULL,"
    " data BLOB);"
    "CREATE TABLE IF NOT EXISTS quorate ("
    " key TEXT PRIMARY KEY NOT NULL,"
    " value BLOB NOT NULL) WITHOUT ROWID;";

/* Which file a name means. */
typedef struct {
    dev_t device;
    ino_t inode; /* 0: not looked at yet */
} FileIdentity;

struct StoreFile {
    char *path;
    FileIdentity main, log;
    sqlite3 *db;
    StoreReserve *reserve; /* NULL for a draft */
    StoreChunks *chunks;   /* NULL until the file is loaded, and after a rollback */
    bool doubted;          /* a write or fsync failed */
    sqlite3_stmt *statements[SQL_COUNT];
};

/* Errors that say something about the machine; all others are about what the file holds. */
static QError
sql_error_code(StoreFile *file)
{
    switch (file->db != NULL ? sqlite3_errcode(file->db) & 0xff : SQLITE_NOMEM) {
    case SQLITE_NOMEM:
    case SQLITE_IOERR:
    case SQLITE_FULL:
    case SQLITE_CANTOPEN:
    case SQLITE_BUSY:
    case SQLITE_LOCKED:
    case SQLITE_PROTOCOL:
    case SQLITE_READONLY:
    case SQLITE_PERM:
    case SQLITE_AUTH:
        return Q_ERROR_IO;
    default:
        return Q_ERROR_INVALID;
    }
}

static bool
set_sql_error(StoreFile *file, GError **error, const char *what)
{
    int number = file->db != NULL ? sqlite3_system_errno(file->db) : 0;
    QError code = sql_error_code(file);

    return q_set_error(error, code, "database '%s': %s: %s%s%s", file->path, what,
                       file->db != NULL ? sqlite3_errmsg(file->db) : "out of memory",
                       code == Q_ERROR_IO && number != 0 ? ": " : "",
                       code == Q_ERROR_IO && number != 0 ? g_strerror(number) : "");
}

/* ------------------------------------------------------------------ the format version */

/* The header has no checksum. A number that no release can have written is damage, and is ignored:
 * the core also refuses a newer database, by its record of the cluster version. */
static int64_t
plausible_format(int64_t format)
{
    enum { PLAUSIBLE_MAX = 255 };

    return format <= PLAUSIBLE_MAX ? format : 0;
}

/* Source: SQLite's documentation, "Database File Format", 1.3. */
static int64_t
format_in_header(const char *path)
{
    enum { USER_VERSION_AT = 60 };
    static const char magic[] = "SQLite format 3";
    char header[USER_VERSION_AT + sizeof(int32_t)];
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    int32_t format = 0;

    if (fd < 0) {
        return 0;
    }
    if (read(fd, header, sizeof header) == sizeof header
        && memcmp(header, magic, sizeof magic) == 0) {
        memcpy(&format, header + USER_VERSION_AT, sizeof format);
    }
    close(fd);
    return plausible_format(GINT32_FROM_BE(format));
}

/* Even a read-only connection creates a missing log, and deletes that of an empty file. */
static int64_t
format_in_log(const char *path)
{
    g_autofree char *log = g_strconcat(path, "-wal", NULL);
    sqlite3 *db = NULL;
    sqlite3_stmt *row = NULL;
    struct stat info;
    int64_t format = 0;

    if (access(log, F_OK) == 0 && stat(path, &info) == 0 && info.st_size > 0
        && sqlite3_open_v2(path, &db, SQLITE_OPEN_READONLY, NULL) == SQLITE_OK
        && sqlite3_prepare_v2(db, "PRAGMA user_version", -1, &row, NULL) == SQLITE_OK
        && sqlite3_step(row) == SQLITE_ROW) {
        format = sqlite3_column_int64(row, 0);
    }
    sqlite3_finalize(row);
    sqlite3_close(db);
    return plausible_format(format);
}

bool
store_file_check_format(const char *path, GError **error)
{
    g_autofree char *fresh = g_strconcat(path, ".new", NULL);

    return q_record_check_format(fresh, format_in_header(fresh), error)
           && q_record_check_format(path, format_in_header(path), error)
           && q_record_check_format(path, format_in_log(path), error);
}

/* ------------------------------------------------------------------ opening */

void
store_file_close(StoreFile *file)
{
    if (file == NULL) {
        return;
    }
    for (int i = 0; i < SQL_COUNT; i++) {
        sqlite3_finalize(file->statements[i]);
    }
    store_chunks_free(file->chunks);
    if (file->doubted) {
        /* A checkpoint would take the log's content for safe because a later fsync says so, and
         * delete the log. */
        sqlite3_db_config(file->db, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, NULL);
    }
    sqlite3_close(file->db);
    store_reserve_free(file->reserve);
    g_free(file->path);
    g_free(file);
}

void
store_file_doubt(StoreFile *file)
{
    file->doubted = true;
}

G_DEFINE_AUTOPTR_CLEANUP_FUNC(StoreFile, store_file_close)
typedef struct sqlite3_stmt SqlStatement;
G_DEFINE_AUTOPTR_CLEANUP_FUNC(SqlStatement, sqlite3_finalize)

/* Before anything is written to it: a file with tables of another kind is not ours to change. */
static bool
check_layout(StoreFile *file, GError **error)
{
    g_autoptr(SqlStatement) tables = NULL;
    g_autoptr(SqlStatement) columns = NULL;

    if (sqlite3_prepare_v2(file->db, "SELECT 1 FROM sqlite_master LIMIT 1", -1, &tables, NULL)
        != SQLITE_OK) {
        return set_sql_error(file, error, "cannot be opened");
    }
    int status = sqlite3_step(tables);
    if (status != SQLITE_ROW) {
        return status == SQLITE_DONE || set_sql_error(file, error, "cannot be opened");
    }
    return sqlite3_prepare_v2(file->db, ENTRIES_SQL, -1, &columns, NULL) == SQLITE_OK
           || set_sql_error(file, error, "unexpected layout");
}

/* In use: a log, so that a change costs one write and one fsync. Debian's SQLite would also write
 * zeros over every page that becomes free: the whole size of a file that is replaced, once more. */
static char *
pragmas_in_use(const char *path)
{
    /* Half of the reserved log is left for the transaction that passes the limit. */
    int pages = (int)MIN(CHECKPOINT_PAGES, store_reserve_log_bytes(path) / 2 / PAGE_BYTES);

    return g_strdup_printf("PRAGMA journal_mode = WAL;"
                           "PRAGMA synchronous = FULL;"
                           "PRAGMA secure_delete = FAST;"
                           "PRAGMA wal_autocheckpoint = %d;"
                           "PRAGMA journal_size_limit = %d;"
                           "PRAGMA cache_size = -%d;",
                           pages, 2 * CHECKPOINT_PAGES * PAGE_BYTES, CACHE_KIB);
}

/* A draft is thrown away if anything fails, and a disk that was full has no room for a log too. */
static char *
pragmas_of_draft(void)
{
    return g_strdup_printf("PRAGMA page_size = %d;" /* of a new file; others keep theirs */
                           "PRAGMA journal_mode = OFF;"
                           "PRAGMA synchronous = FULL;"
                           "PRAGMA cache_size = -%d;",
                           PAGE_BYTES, CACHE_KIB);
}

static bool
configure(StoreFile *file, const char *pragmas, GError **error)
{
    sqlite3_busy_timeout(file->db, BUSY_MS);
    if (!check_layout(file, error)) {
        return false;
    }
    if (sqlite3_exec(file->db, pragmas, NULL, NULL, NULL) != SQLITE_OK
        || sqlite3_exec(file->db, schema, NULL, NULL, NULL) != SQLITE_OK) {
        return set_sql_error(file, error, "cannot be opened");
    }
    return true;
}

static bool
prepare_all(StoreFile *file, GError **error)
{
    for (int i = 0; i < SQL_COUNT; i++) {
        if (sqlite3_prepare_v3(file->db, sql_texts[i], -1, SQLITE_PREPARE_PERSISTENT,
                               &file->statements[i], NULL)
            != SQLITE_OK) {
            return set_sql_error(file, error, "unexpected layout");
        }
    }
    return true;
}

static StoreFile *
open_with(const char *path, const char *pragmas, GError **error)
{
    g_autoptr(StoreFile) file = g_new0(StoreFile, 1);
    mode_t old = umask(0077);

    store_vfs_register();
    file->path = g_strdup(path);
    int status = sqlite3_open_v2(path, &file->db,
                                 SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_NOMUTEX,
                                 STORE_VFS_NAME);
    bool ok = status == SQLITE_OK ? configure(file, pragmas, error)
                                  : set_sql_error(file, error, "cannot be opened");
    umask(old);
    return ok && prepare_all(file, error) ? g_steal_pointer(&file) : NULL;
}

StoreFile *
store_file_open(const char *path, GError **error)
{
    g_autofree char *pragmas = pragmas_in_use(path);
    StoreFile *file = open_with(path, pragmas, error);

    if (file != NULL) {
        file->reserve = store_reserve_new(path);
    }
    return file;
}

/* ------------------------------------------------------------------ loading */

void
cfs_loaded_free(CfsLoaded *loaded)
{
    if (loaded != NULL) {
        g_clear_pointer(&loaded->entries, g_ptr_array_unref);
        g_clear_pointer(&loaded->rows, g_array_unref);
        g_free(loaded);
    }
}

static void
clear_row(gpointer data)
{
    StoreRow *row = data;

    g_free(row->key);
    g_clear_pointer(&row->value, g_bytes_unref);
}

static GBytes *
column_bytes(sqlite3_stmt *statement, int column)
{
    const void *data = sqlite3_column_blob(statement, column);

    return g_bytes_new(data, sqlite3_column_bytes(statement, column));
}

static const char *
owner_of(uint64_t inode, char owner[OWNER_BYTES])
{
    snprintf(owner, OWNER_BYTES, "%" G_GUINT64_FORMAT, inode);
    return owner;
}

static GBytes *
column_chunks(StoreFile *file, const char *owner, sqlite3_stmt *row, int column, GError **error)
{
    GBytes *value = NULL;
    int status =
        store_chunks_read(file->chunks, owner, (const char *)sqlite3_column_text(row, column),
                          TREE_BYTES_MAX, &value);

    if (status == SQLITE_CORRUPT) {
        q_set_error(error, Q_ERROR_INVALID, "the chunks of row '%s' are missing or damaged", owner);
    } else if (status != SQLITE_OK) {
        set_sql_error(file, error, "cannot be read");
    }
    return value;
}

static bool
load_entry(StoreFile *file, CfsLoaded *loaded, sqlite3_stmt *row, GError **error)
{
    int64_t inode = sqlite3_column_int64(row, 0);
    int64_t type = sqlite3_column_int64(row, 5);
    const char *name = (const char *)sqlite3_column_text(row, 6);
    bool has_data = sqlite3_column_type(row, 7) != SQLITE_NULL;
    bool is_chunked = type == STORE_CHUNKED_FILE;
    char owner[OWNER_BYTES];

    type = is_chunked ? TREE_FILE : type;
    if (inode == TREE_ROOT) {
        loaded->version = sqlite3_column_int64(row, 2);
        loaded->writer = sqlite3_column_int64(row, 3);
        loaded->mtime_s = sqlite3_column_int64(row, 4);
        return true;
    }
    if (name == NULL || strlen(name) != (size_t)sqlite3_column_bytes(row, 6)
        || (type != TREE_DIR && type != TREE_FILE) || (type == TREE_DIR && has_data)) {
        return q_set_error(
            error, Q_ERROR_INVALID,
            "row %" G_GINT64_FORMAT " of table 'tree' is neither a file nor a directory", inode);
    }
    GBytes *data = is_chunked          ? column_chunks(file, owner_of(inode, owner), row, 7, error)
                   : type == TREE_FILE ? column_bytes(row, 7)
                                       : NULL;
    if (is_chunked && data == NULL) {
        return false;
    }
    g_ptr_array_add(loaded->entries,
                    tree_entry_new(inode, sqlite3_column_int64(row, 1),
                                   sqlite3_column_int64(row, 2), sqlite3_column_int64(row, 3),
                                   sqlite3_column_int64(row, 4), type, name, data));
    return true;
}

static bool
load_entries(StoreFile *file, CfsLoaded *loaded, GError **error)
{
    g_autoptr(SqlStatement) row = NULL;
    int status = sqlite3_prepare_v2(file->db, ENTRIES_SQL, -1, &row, NULL);

    while (status == SQLITE_OK || status == SQLITE_ROW) {
        status = sqlite3_step(row);
        if (status == SQLITE_ROW && !load_entry(file, loaded, row, error)) {
            return false;
        }
    }
    return status == SQLITE_DONE || set_sql_error(file, error, "cannot be read");
}

/* A value is a blob, and a list of chunks is text. */
static bool
load_row(StoreFile *file, CfsLoaded *loaded, sqlite3_stmt *row, GError **error)
{
    const char *key = (const char *)sqlite3_column_text(row, 0);
    bool is_chunked =
        key != NULL && sqlite3_column_type(row, 1) == SQLITE_TEXT
        && g_str_has_prefix((const char *)sqlite3_column_text(row, 1), STORE_CHUNKS_PREFIX);
    StoreRow one = { .value = is_chunked ? column_chunks(file, key, row, 1, error)
                                         : column_bytes(row, 1) };

    if (one.value == NULL) {
        return false;
    }
    one.key = g_strdup(key);
    g_array_append_val(loaded->rows, one);
    return true;
}

static bool
load_rows(StoreFile *file, CfsLoaded *loaded, GError **error)
{
    g_autoptr(SqlStatement) row = NULL;
    int status =
        sqlite3_prepare_v2(file->db, "SELECT key, value FROM quorate ORDER BY key", -1, &row, NULL);

    while (status == SQLITE_OK || status == SQLITE_ROW) {
        status = sqlite3_step(row);
        if (status == SQLITE_ROW && !load_row(file, loaded, row, error)) {
            return false;
        }
    }
    return status == SQLITE_DONE || set_sql_error(file, error, "cannot be read");
}

/* SQLite notices most damage only where it reads; half a tree must not become the cluster's. */
static bool
check_whole(StoreFile *file, GError **error)
{
    g_autoptr(SqlStatement) row = NULL;

    if (sqlite3_prepare_v2(file->db, "PRAGMA quick_check(1)", -1, &row, NULL) != SQLITE_OK
        || sqlite3_step(row) != SQLITE_ROW) {
        return set_sql_error(file, error, "cannot be checked");
    }
    const char *verdict = (const char *)sqlite3_column_text(row, 0);
    return g_strcmp0(verdict, "ok") == 0
           || q_set_error(error, Q_ERROR_INVALID, "database '%s': %s", file->path, verdict);
}

bool
store_file_load(StoreFile *file, CfsLoaded *loaded, GError **error)
{
    loaded->entries = g_ptr_array_new_with_free_func((GDestroyNotify)tree_entry_unref);
    loaded->rows = g_array_new(FALSE, FALSE, sizeof(StoreRow));
    g_array_set_clear_func(loaded->rows, clear_row);
    store_chunks_free(file->chunks);
    file->chunks = store_chunks_new(file->db);
    if (check_whole(file, error) && load_entries(file, loaded, error)
        && load_rows(file, loaded, error)) {
        return true;
    }
    g_clear_pointer(&file->chunks, store_chunks_free);
    return false;
}

/* ------------------------------------------------------------------ writing */

static bool
run(StoreFile *file, Sql sql, GError **error)
{
    sqlite3_stmt *statement = file->statements[sql];
    int status = sqlite3_step(statement);

    sqlite3_reset(statement);
    sqlite3_clear_bindings(statement);
    return status == SQLITE_DONE || set_sql_error(file, error, sql_texts[sql]);
}

static bool
bind_value(StoreFile *file, sqlite3_stmt *statement, int column, const char *owner, GBytes *value,
           bool is_chunked, GError **error)
{
    gsize length;
    const void *data = g_bytes_get_data(value, &length);
    char *list = NULL;

    if (!is_chunked) {
        store_chunks_release(file->chunks, owner);
        sqlite3_bind_blob64(statement, column, length > 0 ? data : "", length, SQLITE_STATIC);
        return true;
    }
    if (store_chunks_write(file->chunks, owner, value, &list) != SQLITE_OK) {
        return set_sql_error(file, error, "cannot write a chunk");
    }
    sqlite3_bind_text(statement, column, list, -1, g_free);
    return true;
}

static bool
is_chunked_entry(const TreeEntry *entry)
{
    return entry->type == TREE_FILE && g_bytes_get_size(entry->data) >= CHUNKED_MIN_BYTES
           && g_strv_contains(chunked_names, entry->name);
}

static bool
put_entry(StoreFile *file, const TreeEntry *entry, GError **error)
{
    sqlite3_stmt *put = file->statements[SQL_PUT_ENTRY];
    bool is_chunked = is_chunked_entry(entry);
    char owner[OWNER_BYTES];

    sqlite3_bind_int64(put, 1, entry->inode);
    sqlite3_bind_int64(put, 2, entry->parent);
    sqlite3_bind_int64(put, 3, entry->version);
    sqlite3_bind_int64(put, 4, entry->writer);
    sqlite3_bind_int64(put, 5, entry->mtime_s);
    sqlite3_bind_int64(put, 6, is_chunked ? STORE_CHUNKED_FILE : entry->type);
    sqlite3_bind_text(put, 7, entry->name, -1, SQLITE_STATIC);
    owner_of(entry->inode, owner);
    if (entry->type != TREE_FILE) {
        store_chunks_release(file->chunks, owner);
    } else if (!bind_value(file, put, 8, owner, entry->data, is_chunked, error)) {
        return false;
    }
    return run(file, SQL_PUT_ENTRY, error);
}

/* Row 0: the tree's own version, as the known layout has it. */
static bool
put_figures(StoreFile *file, const TreeFigures *figures, GError **error)
{
    sqlite3_stmt *put = file->statements[SQL_PUT_ENTRY];

    sqlite3_bind_int64(put, 1, TREE_ROOT);
    sqlite3_bind_int64(put, 2, TREE_ROOT);
    sqlite3_bind_int64(put, 3, figures->version);
    sqlite3_bind_int64(put, 4, figures->writer);
    sqlite3_bind_int64(put, 5, figures->mtime_s);
    sqlite3_bind_int64(put, 6, TREE_FILE);
    sqlite3_bind_text(put, 7, "__version__", -1, SQLITE_STATIC);
    return run(file, SQL_PUT_ENTRY, error);
}

/* A program can read the header without knowing the tables. Releases up to 0.4.0 ignore it. */
static bool
put_format(StoreFile *file, GBytes *version, GError **error)
{
    QReader reader;

    q_reader_init_bytes(&reader, version);
    g_autofree char *sql = g_strdup_printf("PRAGMA user_version = %d", (int)q_get_var(&reader));
    return sqlite3_exec(file->db, sql, NULL, NULL, NULL) == SQLITE_OK
           || set_sql_error(file, error, sql);
}

/* @beside_chunks: the write has a chunked file, whose previous content an undo row may hold. An
 * earlier release cannot decode a list as an undo row, so it refuses that too. */
static bool
put_row(StoreFile *file, const StoreRow *row, bool beside_chunks, GError **error)
{
    Sql sql = row->value != NULL ? SQL_PUT_ROW : SQL_DROP_ROW;
    sqlite3_stmt *statement = file->statements[sql];

    sqlite3_bind_text(statement, 1, row->key, -1, SQLITE_STATIC);
    if (row->value == NULL) {
        store_chunks_release(file->chunks, row->key);
        return run(file, sql, error);
    }
    if (g_strcmp0(row->key, VERSION_ROW) == 0 && !put_format(file, row->value, error)) {
        return false;
    }
    bool is_chunked = beside_chunks && g_bytes_get_size(row->value) >= CHUNKED_MIN_BYTES
                      && g_str_has_prefix(row->key, UNDO_PREFIX);
    return bind_value(file, statement, 2, row->key, row->value, is_chunked, error)
           && run(file, sql, error);
}

bool
store_file_apply(StoreFile *file, const StoreWrite *write, GError **error)
{
    bool has_chunks = false;
    char owner[OWNER_BYTES];

    if (write->whole) {
        store_chunks_release(file->chunks, NULL);
    }
    if (write->whole
        && (!run(file, SQL_DROP_ALL_ENTRIES, error) || !run(file, SQL_DROP_ALL_ROWS, error))) {
        return false;
    }
    for (guint i = 0; write->removed != NULL && i < write->removed->len; i++) {
        uint64_t inode = g_array_index(write->removed, uint64_t, i);

        store_chunks_release(file->chunks, owner_of(inode, owner));
        sqlite3_bind_int64(file->statements[SQL_DROP_ENTRY], 1, (int64_t)inode);
        if (!run(file, SQL_DROP_ENTRY, error)) {
            return false;
        }
    }
    for (guint i = 0; write->entries != NULL && i < write->entries->len; i++) {
        has_chunks = has_chunks || is_chunked_entry(write->entries->pdata[i]);
        if (!put_entry(file, write->entries->pdata[i], error)) {
            return false;
        }
    }
    for (guint i = 0; write->rows != NULL && i < write->rows->len; i++) {
        if (!put_row(file, &g_array_index(write->rows, StoreRow, i), has_chunks, error)) {
            return false;
        }
    }
    if (store_chunks_collect(file->chunks) != SQLITE_OK) {
        return set_sql_error(file, error, "cannot delete a chunk");
    }
    return put_figures(file, &write->figures, error);
}

bool
store_file_begin(StoreFile *file, GError **error)
{
    g_autoptr(CfsLoaded) loaded = g_new0(CfsLoaded, 1);

    /* Loading counts the references to the chunks. */
    return (file->chunks != NULL || store_file_load(file, loaded, error))
           && run(file, SQL_BEGIN, error);
}

static bool
is_same_file(FileIdentity *known, const char *path)
{
    struct stat info;

    if (stat(path, &info) != 0) {
        return false;
    }
    if (known->inode == 0) {
        *known = (FileIdentity){ info.st_dev, info.st_ino };
    }
    return known->device == info.st_dev && known->inode == info.st_ino;
}

/* A file that was removed, or over which something was mounted, takes all that is written to it,
 * and nobody will ever find it there. */
static bool
is_still_there(StoreFile *file, GError **error)
{
    g_autofree char *log = g_strconcat(file->path, "-wal", NULL);

    return (is_same_file(&file->main, file->path) && is_same_file(&file->log, log))
           || q_set_error(error, Q_ERROR_IO,
                          "database '%s': the file or its -wal was removed or replaced",
                          file->path);
}

bool
store_file_commit(StoreFile *file, GError **error)
{
    if (!run(file, SQL_COMMIT, error) || !is_still_there(file, error)) {
        return false;
    }
    store_reserve_refill(file->reserve);
    return true;
}

void
store_file_rollback(StoreFile *file)
{
    g_clear_pointer(&file->chunks, store_chunks_free);
    if (!sqlite3_get_autocommit(file->db)) {
        sqlite3_exec(file->db, "ROLLBACK", NULL, NULL, NULL);
    }
}

/* ------------------------------------------------------------------ a new file */

static void
remove_database(const char *path)
{
    static const char *const endings[] = { "", "-wal", "-shm", "-journal" };

    for (size_t i = 0; i < G_N_ELEMENTS(endings); i++) {
        g_autofree char *name = g_strconcat(path, endings[i], NULL);
        unlink(name);
    }
}

/* @write: NULL: the tables alone */
static bool
write_new(const char *path, const StoreWrite *write, GError **error)
{
    g_autofree char *pragmas = pragmas_of_draft();
    g_autoptr(StoreFile) file = open_with(path, pragmas, error);

    return file != NULL
           && (write == NULL
               || (store_file_begin(file, error) && store_file_apply(file, write, error)
                   && run(file, SQL_COMMIT, error)));
}

/* From here on the new file is the truth, also if we die half way: store_file_finish() goes on. */
static bool
put_in_place(const char *path, const char *fresh, GError **error)
{
    g_autofree char *folder = g_path_get_dirname(path);
    g_autofree char *log = g_strconcat(path, "-wal", NULL);
    g_autofree char *index = g_strconcat(path, "-shm", NULL);

    /* The old log goes first: replayed over the new file it would damage it. */
    if ((unlink(log) != 0 && errno != ENOENT) || (unlink(index) != 0 && errno != ENOENT)
        || rename(fresh, path) != 0) {
        return q_set_error_errno(error, errno, "replacing database '%s'", path);
    }
    return q_sync_path(folder, O_DIRECTORY, error);
}

bool
store_file_finish(const char *path, GError **error)
{
    g_autofree char *fresh = g_strconcat(path, ".new", NULL);

    return access(fresh, F_OK) != 0 || put_in_place(path, fresh, error);
}

static bool
make_fresh(const char *path, const char *fresh, const StoreWrite *write, GError **error)
{
    g_autofree char *draft = g_strconcat(path, ".tmp", NULL);

    remove_database(draft);
    if (!write_new(draft, write, error) || !q_sync_path(draft, 0, error)) {
        remove_database(draft);
        return false;
    }
    return rename(draft, fresh) == 0
           || q_set_error_errno(error, errno, "replacing database '%s'", path);
}

StoreFile *
store_file_replace(const char *path, const StoreWrite *write, GError **error)
{
    g_autofree char *fresh = g_strconcat(path, ".new", NULL);
    g_autofree char *folder = g_path_get_dirname(path);

    if (!q_file_make_dir(folder, 0750, error) || !make_fresh(path, fresh, write, error)
        || !q_sync_path(folder, O_DIRECTORY, error) || !put_in_place(path, fresh, error)) {
        return NULL;
    }
    return store_file_open(path, error);
}

/* Never half made: an empty file is then always one that was emptied. */
bool
store_file_create(const char *path, GError **error)
{
    g_autofree char *folder = g_path_get_dirname(path);
    g_autofree char *log = g_strconcat(path, "-wal", NULL);

    /* A log without its file belongs to a file that is gone. */
    if (unlink(log) != 0 && errno != ENOENT) {
        return q_set_error_errno(error, errno, "removing '%s'", log);
    }
    return make_fresh(path, path, NULL, error) && q_sync_path(folder, O_DIRECTORY, error);
}

/* ------------------------------------------------------------------ copies */

static void
drop_old_copies(const char *folder)
{
    /* Sorted by time: it stands in the name. */
    g_autoptr(GPtrArray) names = q_dir_names(folder, "config-*.db");

    for (guint i = 0; i + COPIES_KEPT < names->len; i++) {
        g_autofree char *path = g_build_filename(folder, names->pdata[i], NULL);
        remove_database(path);
    }
}

static char *
copy_name(const char *folder, const char *why)
{
    g_autoptr(GDateTime) now = g_date_time_new_now_utc();
    g_autofree char *stamp = g_date_time_format(now, "%Y%m%d-%H%M%S");

    return g_strdup_printf("%s/config-%s-%06d-%s.db", folder, stamp,
                           g_date_time_get_microsecond(now), why);
}

static char *
copies_folder(const char *path, GError **error)
{
    g_autofree char *base = g_path_get_dirname(path);
    g_autofree char *folder = g_build_filename(base, "backup", NULL);

    return q_file_make_dir(folder, 0750, error) ? g_steal_pointer(&folder) : NULL;
}

char *
store_file_set_aside(const char *path, GError **error)
{
    g_autofree char *folder = copies_folder(path, error);
    g_autofree char *base = g_path_get_dirname(path);
    g_autofree char *log = g_strconcat(path, "-wal", NULL);
    g_autofree char *index = g_strconcat(path, "-shm", NULL);

    if (folder == NULL) {
        return NULL;
    }
    g_autofree char *copy = copy_name(folder, "damaged");
    g_autofree char *copy_log = g_strconcat(copy, "-wal", NULL);
    /* The file goes first: while it is there, it is what the next start looks at. */
    if (rename(path, copy) != 0 || (rename(log, copy_log) != 0 && errno != ENOENT)
        || (unlink(index) != 0 && errno != ENOENT)) {
        q_set_error_errno(error, errno, "moving database '%s' to '%s'", path, copy);
        return NULL;
    }
    drop_old_copies(folder);
    return q_sync_path(base, O_DIRECTORY, error) ? g_steal_pointer(&copy) : NULL;
}

static bool
copy_to(StoreFile *file, const char *path, GError **error)
{
    g_autoptr(SqlStatement) copy = NULL;

    if (sqlite3_prepare_v2(file->db, "VACUUM INTO ?1", -1, &copy, NULL) != SQLITE_OK
        || sqlite3_bind_text(copy, 1, path, -1, SQLITE_STATIC) != SQLITE_OK
        || sqlite3_step(copy) != SQLITE_DONE) {
        set_sql_error(file, error, "cannot be backed up");
        unlink(path);
        return false;
    }
    return (chmod(path, 0600) == 0 || q_set_error_errno(error, errno, "protecting '%s'", path))
           && q_sync_path(path, 0, error);
}

bool
store_file_keep(StoreFile *file, const char *why, GError **error)
{
    g_autofree char *folder = copies_folder(file->path, error);

    if (folder == NULL) {
        return false;
    }
    g_autofree char *path = copy_name(folder, why);
    if (!copy_to(file, path, error)) {
        return false;
    }
    drop_old_copies(folder);
    return true;
}

/* The new file needs a reserve of its own. */
static bool
has_room_for_copy(const char *path, int64_t size_bytes, GError **error)
{
    uint64_t needed = (uint64_t)(size_bytes + (SCRUB_RESERVES * store_reserve_log_bytes(path)));
    struct statvfs fs;

    return statvfs(path, &fs) != 0 || fs.f_blocks == 0 || fs.f_bavail * fs.f_frsize >= needed
           || q_set_error(error, Q_ERROR_FULL, "rewriting database '%s' needs %d MiB of free space",
                          path, (int)(needed >> 20) + 1);
}

/* Deleted rows remain in the log, in free pages, and in the unused parts of pages. */
bool
store_file_scrub(StoreFile **file, GError **error)
{
    g_autofree char *path = g_strdup((*file)->path), *folder = g_path_get_dirname(path);
    g_autofree char *draft = g_strconcat(path, ".tmp", NULL);
    g_autofree char *fresh = g_strconcat(path, ".new", NULL);
    struct stat info;

    remove_database(draft);
    if (!is_still_there(*file, error)
        || (stat(path, &info) == 0 && !has_room_for_copy(path, info.st_size, error))
        || !copy_to(*file, draft, error)) {
        remove_database(draft);
        return false;
    }
    /* After the rename, a write to the old file would be lost at the next start. */
    g_clear_pointer(file, store_file_close);
    if (rename(draft, fresh) != 0) {
        return q_set_error_errno(error, errno, "replacing database '%s'", path);
    }
    if (q_sync_path(folder, O_DIRECTORY, error) && put_in_place(path, fresh, error)) {
        *file = store_file_open(path, error);
    }
    return *file != NULL;
}
