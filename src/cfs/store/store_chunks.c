#include "cfs/store/store_chunks.h"
#include <string.h>

enum {
    CHUNK_MIN_BYTES = 256,
    CHUNK_MAX_BYTES = 2048,
    BOUNDARY_BITS = 7, /* a chunk has about 384 bytes, so most fit into one page */
    /* Unused rows that are kept: overwriting one changes half as many pages as replacing it. */
    SPARES_MAX = 16,
};

typedef enum { SQL_SELECT, SQL_INSERT, SQL_UPDATE, SQL_DELETE, SQL_IDS, SQL_COUNT } Sql;

static const char *const sql_texts[SQL_COUNT] = {
    [SQL_SELECT] = "SELECT data FROM quorate_chunks WHERE id = ?1",
    [SQL_INSERT] = "INSERT INTO quorate_chunks (data) VALUES (?1)",
    [SQL_UPDATE] = "UPDATE quorate_chunks SET data = ?1 WHERE id = ?2",
    [SQL_IDS] = "SELECT id FROM quorate_chunks",
    [SQL_DELETE] = "DELETE FROM quorate_chunks WHERE id = ?1",
};

static const char schema[] = "CREATE TABLE IF NOT EXISTS quorate_chunks ("
                             " id INTEGER PRIMARY KEY NOT NULL,"
                             " data BLOB NOT NULL)";

typedef struct {
    int64_t id;
    GBytes *data;
    unsigned references;
} Chunk;

struct StoreChunks {
    sqlite3 *db;
    sqlite3_stmt *statements[SQL_COUNT]; /* prepared at first use: the table may not exist */
    GHashTable *by_id;                   /* int64_t * -> Chunk, owned */
    GHashTable *by_data;                 /* GBytes -> Chunk */
    GHashTable *lists;                   /* owner -> GPtrArray of Chunk */
    GHashTable *unused;                  /* Chunk without references (a set) */
    GArray *spares;  /* int64_t: ids of rows that may be overwritten; they are in no table above */
    bool has_spares; /* those of earlier processes were looked up */
};

/* ------------------------------------------------------------------ references */

static void
chunk_free(gpointer data)
{
    Chunk *chunk = data;

    g_bytes_unref(chunk->data);
    g_free(chunk);
}

static Chunk *
add_chunk(StoreChunks *chunks, int64_t id, const void *data, size_t length)
{
    Chunk *chunk = g_new(Chunk, 1);

    *chunk = (Chunk){ .id = id, .data = g_bytes_new(data, length) };
    g_hash_table_insert(chunks->by_id, &chunk->id, chunk);
    g_hash_table_replace(chunks->by_data, chunk->data, chunk);
    return chunk;
}

static void
release_list(StoreChunks *chunks, const GPtrArray *list)
{
    for (guint i = 0; list != NULL && i < list->len; i++) {
        Chunk *chunk = list->pdata[i];

        if (--chunk->references == 0) {
            g_hash_table_add(chunks->unused, chunk);
        }
    }
}

static void
set_list(StoreChunks *chunks, const char *owner, GPtrArray *list)
{
    for (guint i = 0; i < list->len; i++) {
        Chunk *chunk = list->pdata[i];

        if (chunk->references++ == 0) {
            g_hash_table_remove(chunks->unused, chunk);
        }
    }
    release_list(chunks, g_hash_table_lookup(chunks->lists, owner));
    g_hash_table_insert(chunks->lists, g_strdup(owner), g_ptr_array_ref(list));
}

void
store_chunks_release(StoreChunks *chunks, const char *owner)
{
    GHashTableIter iter;
    gpointer list;

    if (owner != NULL) {
        release_list(chunks, g_hash_table_lookup(chunks->lists, owner));
        g_hash_table_remove(chunks->lists, owner);
        return;
    }
    g_hash_table_iter_init(&iter, chunks->lists);
    while (g_hash_table_iter_next(&iter, NULL, &list)) {
        release_list(chunks, list);
        g_hash_table_iter_remove(&iter);
    }
}

/* ------------------------------------------------------------------ reading */

static int
prepare(StoreChunks *chunks, Sql sql)
{
    if (chunks->statements[sql] != NULL) {
        return SQLITE_OK;
    }
    int status = sql == SQL_INSERT ? sqlite3_exec(chunks->db, schema, NULL, NULL, NULL) : SQLITE_OK;
    return status == SQLITE_OK
               ? sqlite3_prepare_v2(chunks->db, sql_texts[sql], -1, &chunks->statements[sql], NULL)
               : status;
}

static int
read_chunk(StoreChunks *chunks, int64_t id, Chunk **chunk)
{
    *chunk = g_hash_table_lookup(chunks->by_id, &id);
    int status = prepare(chunks, SQL_SELECT);
    if (*chunk != NULL || status != SQLITE_OK) {
        return status;
    }
    sqlite3_stmt *row = chunks->statements[SQL_SELECT];
    sqlite3_bind_int64(row, 1, id);
    status = sqlite3_step(row);
    const void *data = status == SQLITE_ROW ? sqlite3_column_blob(row, 0) : NULL;
    if (data != NULL) {
        *chunk = add_chunk(chunks, id, data, sqlite3_column_bytes(row, 0));
    }
    sqlite3_reset(row);
    if (status != SQLITE_ROW && status != SQLITE_DONE) {
        return status;
    }
    return *chunk != NULL ? SQLITE_OK : SQLITE_CORRUPT;
}

/* "7" or "7-12" */
static bool
parse_range(const char *text, gint64 *first, gint64 *last)
{
    g_auto(GStrv) ends = g_strsplit(text, "-", 2);

    return ends[0] != NULL && g_ascii_string_to_signed(ends[0], 10, 1, G_MAXINT64 - 1, first, NULL)
           && g_ascii_string_to_signed(ends[1] != NULL ? ends[1] : ends[0], 10, *first,
                                       G_MAXINT64 - 1, last, NULL);
}

int
store_chunks_read(StoreChunks *chunks, const char *owner, const char *list, size_t max_bytes,
                  GBytes **value)
{
    if (list == NULL || !g_str_has_prefix(list, STORE_CHUNKS_PREFIX)) {
        return SQLITE_CORRUPT;
    }
    g_auto(GStrv) ranges = g_strsplit(list + strlen(STORE_CHUNKS_PREFIX), ",", -1);
    g_autoptr(GPtrArray) parts = g_ptr_array_new();
    g_autoptr(GByteArray) joined = g_byte_array_new();

    for (int i = 0; ranges[i] != NULL; i++) {
        gint64 first, last;

        if (!parse_range(ranges[i], &first, &last)) {
            return SQLITE_CORRUPT;
        }
        for (int64_t id = first; id <= last; id++) {
            Chunk *chunk;
            int status = read_chunk(chunks, id, &chunk);

            if (status != SQLITE_OK) {
                return status;
            }
            gsize length = g_bytes_get_size(chunk->data);
            if (joined->len + length > max_bytes) {
                return SQLITE_CORRUPT;
            }
            g_byte_array_append(joined, g_bytes_get_data(chunk->data, NULL), length);
            g_ptr_array_add(parts, chunk);
        }
    }
    set_list(chunks, owner, parts);
    *value = g_byte_array_free_to_bytes(g_steal_pointer(&joined));
    return SQLITE_OK;
}

/* ------------------------------------------------------------------ writing */

/* A gear hash: its top bits depend on the last 64 bytes. Readers do not depend on this function. */
static size_t
chunk_length(const uint8_t *data, size_t length)
{
    enum { WINDOW_BYTES = 64 };
    size_t end = MIN(length, CHUNK_MAX_BYTES);
    uint64_t hash = 0;

    for (size_t i = CHUNK_MIN_BYTES - WINDOW_BYTES; i < end; i++) {
        uint64_t gear = (data[i] + UINT64_C(1)) * UINT64_C(0x9e3779b97f4a7c15);

        hash = (hash << 1) + ((gear ^ (gear >> 29)) * UINT64_C(0xbf58476d1ce4e5b9));
        if (i >= CHUNK_MIN_BYTES && hash >> (64 - BOUNDARY_BITS) == 0) {
            return i + 1;
        }
    }
    return end;
}

static int
run(sqlite3_stmt *statement)
{
    int status = sqlite3_step(statement);

    sqlite3_reset(statement);
    sqlite3_clear_bindings(statement);
    return status == SQLITE_DONE ? SQLITE_OK : status;
}

static int
find_spares(StoreChunks *chunks)
{
    int status = prepare(chunks, SQL_INSERT); /* creates the table */

    status = status == SQLITE_OK ? prepare(chunks, SQL_IDS) : status;
    if (status != SQLITE_OK || chunks->has_spares) {
        return status;
    }
    sqlite3_stmt *row = chunks->statements[SQL_IDS];
    while ((status = sqlite3_step(row)) == SQLITE_ROW) {
        int64_t id = sqlite3_column_int64(row, 0);

        if (id > 0 && !g_hash_table_contains(chunks->by_id, &id)) {
            g_array_append_val(chunks->spares, id);
        }
    }
    sqlite3_reset(row);
    chunks->has_spares = true;
    return status == SQLITE_DONE ? SQLITE_OK : status;
}

static int64_t
take_spare(StoreChunks *chunks)
{
    int64_t id = g_array_index(chunks->spares, int64_t, chunks->spares->len - 1);

    g_array_set_size(chunks->spares, chunks->spares->len - 1);
    return id;
}

static int
write_chunk(StoreChunks *chunks, const void *data, size_t length, Chunk **chunk)
{
    g_autoptr(GBytes) key = g_bytes_new_static(data, length);
    Sql sql = chunks->spares->len > 0 ? SQL_UPDATE : SQL_INSERT;
    int status = prepare(chunks, sql);
    int64_t id = 0;

    *chunk = g_hash_table_lookup(chunks->by_data, key);
    if (*chunk != NULL || status != SQLITE_OK) {
        return status;
    }
    sqlite3_bind_blob64(chunks->statements[sql], 1, data, length, SQLITE_STATIC);
    if (sql == SQL_UPDATE) {
        id = take_spare(chunks);
        sqlite3_bind_int64(chunks->statements[sql], 2, id);
    }
    status = run(chunks->statements[sql]);
    if (status == SQLITE_OK) {
        *chunk =
            add_chunk(chunks, id != 0 ? id : sqlite3_last_insert_rowid(chunks->db), data, length);
    }
    return status;
}

static int64_t
id_at(const GPtrArray *parts, guint index)
{
    return ((const Chunk *)parts->pdata[index])->id;
}

static char *
list_text(const GPtrArray *parts)
{
    GString *text = g_string_new(STORE_CHUNKS_PREFIX);

    for (guint first = 0, last = 0; first < parts->len; first = ++last) {
        while (last + 1 < parts->len && id_at(parts, last + 1) - 1 == id_at(parts, last)) {
            last++;
        }
        g_string_append_printf(text, "%s%" G_GINT64_FORMAT, first > 0 ? "," : "",
                               id_at(parts, first));
        if (last > first) {
            g_string_append_printf(text, "-%" G_GINT64_FORMAT, id_at(parts, last));
        }
    }
    return g_string_free(text, FALSE);
}

int
store_chunks_write(StoreChunks *chunks, const char *owner, GBytes *value, char **list)
{
    g_autoptr(GPtrArray) parts = g_ptr_array_new();
    gsize left;
    const uint8_t *data = g_bytes_get_data(value, &left);
    int status = find_spares(chunks);

    if (status != SQLITE_OK) {
        return status;
    }
    while (left > 0) {
        size_t length = chunk_length(data, left);
        Chunk *chunk;

        status = write_chunk(chunks, data, length, &chunk);
        if (status != SQLITE_OK) {
            return status;
        }
        g_ptr_array_add(parts, chunk);
        data += length;
        left -= length;
    }
    set_list(chunks, owner, parts);
    *list = list_text(parts);
    return SQLITE_OK;
}

int
store_chunks_collect(StoreChunks *chunks)
{
    guint kept = g_hash_table_size(chunks->lists) > 0 ? SPARES_MAX : 0;
    /* First, because it takes every row that is not in by_id. */
    int status = g_hash_table_size(chunks->unused) > 0 ? find_spares(chunks) : SQLITE_OK;
    GHashTableIter iter;
    gpointer key;

    g_hash_table_iter_init(&iter, chunks->unused);
    while (g_hash_table_iter_next(&iter, &key, NULL)) {
        Chunk *chunk = key;

        g_array_append_val(chunks->spares, chunk->id);
        g_hash_table_iter_remove(&iter);
        g_hash_table_remove(chunks->by_data, chunk->data);
        g_hash_table_remove(chunks->by_id, &chunk->id);
    }
    while (status == SQLITE_OK && chunks->spares->len > kept) {
        status = prepare(chunks, SQL_DELETE);
        if (status == SQLITE_OK) {
            sqlite3_bind_int64(chunks->statements[SQL_DELETE], 1, take_spare(chunks));
            status = run(chunks->statements[SQL_DELETE]);
        }
    }
    return status;
}

/* ------------------------------------------------------------------ life cycle */

StoreChunks *
store_chunks_new(sqlite3 *db)
{
    StoreChunks *chunks = g_new0(StoreChunks, 1);

    chunks->db = db;
    chunks->by_id = g_hash_table_new_full(g_int64_hash, g_int64_equal, NULL, chunk_free);
    chunks->by_data = g_hash_table_new(g_bytes_hash, g_bytes_equal);
    chunks->lists =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, (GDestroyNotify)g_ptr_array_unref);
    chunks->spares = g_array_new(FALSE, FALSE, sizeof(int64_t));
    chunks->unused = g_hash_table_new(NULL, NULL);
    return chunks;
}

void
store_chunks_free(StoreChunks *chunks)
{
    if (chunks == NULL) {
        return;
    }
    for (int i = 0; i < SQL_COUNT; i++) {
        sqlite3_finalize(chunks->statements[i]);
    }
    g_array_unref(chunks->spares);
    g_hash_table_unref(chunks->unused);
    g_hash_table_unref(chunks->lists);
    g_hash_table_unref(chunks->by_data);
    g_hash_table_unref(chunks->by_id);
    g_free(chunks);
}
