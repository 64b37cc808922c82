#include "history/store/store.h"
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>
#include "base/sorted.h"
#include "sys/fd.h"

#define MAGIC 0x3130545349485141U /* "AQHIST01"; a later layout has a higher number */
#define MAGIC_NAME "AQHIST"

enum {
    HEADER_BYTES = 16, /* MAGIC and the lineage */
    RECORD_MAX_BYTES = 6 * HISTORY_TEXT_MAX,
    RECORD_USUAL_BYTES = 512,
    SLACK_BYTES = 256 * 1024,
    FREE_MIN_BYTES = 32 << 20, /* the last free space belongs to the database */
};

struct HistoryStore {
    char *path;
    int fd; /* -1: there is no file */
    int64_t end, synced_end;
    uint64_t lineage;
    bool was_damaged, needs_rewrite;
    HistoryLog *log;
};

static GBytes *
load_content(const HistoryVersion *version, gpointer data, GError **error)
{
    const HistoryStore *store = data;
    void *buffer = g_malloc(version->size_bytes);
    ssize_t got = pread(store->fd, buffer, version->size_bytes, version->offset);
    g_autoptr(GBytes) content = g_bytes_new_take(buffer, MAX(got, 0));

    if (!history_version_has_content(version, content)) {
        q_set_error(error, Q_ERROR_IO, "a version of '%s' is damaged in '%s'; use another node",
                    version->path, store->path);
        return NULL;
    }
    return g_steal_pointer(&content);
}

/* Returns: false at the end of the valid records */
static bool
read_record(HistoryStore *store, FILE *file, int64_t size, bool verifies)
{
    uint8_t buffer[RECORD_MAX_BYTES];
    uint32_t length;
    QReader reader;

    if (fseeko(file, store->end, SEEK_SET) != 0 || fread(&length, sizeof length, 1, file) != 1) {
        return false;
    }
    length = GUINT32_FROM_LE(length);
    if (length > sizeof buffer || fread(buffer, 1, length, file) != length
        || !q_wire_open(&reader, buffer, length)) {
        return false;
    }
    bool has_content = q_get_u8(&reader) != 0;
    g_autoptr(HistoryVersion) version = history_version_decode(&reader);
    int64_t offset = store->end + (int64_t)sizeof length + length;
    if (version == NULL || (has_content && offset + version->size_bytes > size)) {
        return false;
    }
    version->offset = offset;
    store->end = offset + (has_content ? version->size_bytes : 0);
    g_autoptr(GBytes) content = has_content && verifies ? load_content(version, store, NULL) : NULL;
    if (has_content ? verifies && content == NULL
                    : history_log_needs_content(store->log, version)) {
        store->was_damaged = true;
    } else {
        history_log_add(store->log, g_steal_pointer(&version));
    }
    return true;
}

static bool
read_file(HistoryStore *store, bool verifies, GError **error)
{
    int64_t size = lseek(store->fd, 0, SEEK_END);
    FILE *file = fdopen(fcntl(store->fd, F_DUPFD_CLOEXEC, 0), "r");
    uint64_t header[2];

    if (file == NULL) {
        return q_set_error_errno(error, errno, "cannot read '%s'", store->path);
    }
    bool more = fseeko(file, 0, SEEK_SET) == 0 && fread(header, sizeof header, 1, file) == 1
                && GUINT64_FROM_LE(header[0]) == MAGIC;
    if (more) {
        store->lineage = GUINT64_FROM_LE(header[1]);
        store->end = HEADER_BYTES;
    }
    while (more) {
        more = read_record(store, file, size, verifies);
    }
    bool failed = ferror(file) != 0;
    fclose(file);
    store->was_damaged |= store->end != size;
    store->needs_rewrite = store->was_damaged;
    store->log->must_purge = false; /* only a rewrite stores a new erasure */
    g_hash_table_remove_all(store->log->unsaved);
    return !failed || q_set_error_errno(error, EIO, "cannot read '%s'", store->path);
}

static bool
check_not_newer(const HistoryStore *store, GError **error)
{
    char magic[sizeof(uint64_t)];
    const char *number = magic + strlen(MAGIC_NAME);

    if (pread(store->fd, magic, sizeof magic, 0) != sizeof magic
        || memcmp(magic, MAGIC_NAME, strlen(MAGIC_NAME)) != 0 || !g_ascii_isdigit(number[0])
        || !g_ascii_isdigit(number[1]) || memcmp(number, "01", 2) <= 0) {
        return true;
    }
    return q_set_error(error, Q_ERROR_UNSUPPORTED,
                       "'%s' was written by a newer release, and was left unchanged. Install that "
                       "release of Quorate again",
                       store->path);
}

HistoryStore *
history_store_open(const char *path, bool writes, GError **error)
{
    g_autoptr(HistoryStore) store = g_new0(HistoryStore, 1);

    store->path = g_strdup(path);
    store->log = history_log_new();
    store->log->load = load_content;
    store->log->load_data = store;
    store->fd = open(path, (writes ? O_RDWR : O_RDONLY) | O_CLOEXEC);
    if (store->fd < 0 && errno != ENOENT) {
        q_set_error_errno(error, errno, "cannot open '%s'", path);
        return NULL;
    }
    return store->fd < 0 || (check_not_newer(store, error) && read_file(store, writes, error))
               ? g_steal_pointer(&store)
               : NULL;
}

void
history_store_free(HistoryStore *store)
{
    if (store == NULL) {
        return;
    }
    if (store->fd >= 0) {
        close(store->fd);
    }
    history_log_free(store->log);
    g_free(store->path);
    g_free(store);
}

HistoryLog *
history_store_log(const HistoryStore *store)
{
    return store->log;
}

uint64_t
history_store_lineage(const HistoryStore *store)
{
    return store->lineage;
}

bool
history_store_was_damaged(const HistoryStore *store)
{
    return store->was_damaged;
}

void
history_store_rewind(HistoryStore *store, uint64_t lineage, uint64_t number)
{
    g_autoptr(GPtrArray) keys = q_sorted_keys(store->log->files);
    uint64_t serial = store->log->serial;

    for (guint i = 0; i < keys->len; i++) {
        history_log_truncate(store->log, keys->pdata[i], number);
    }
    store->needs_rewrite |= lineage != store->lineage || serial != store->log->serial;
    store->lineage = lineage;
}

/* ------------------------------------------------------------------ writing */

/* These three return false with errno set. */
static bool
write_at(int fd, int64_t *end, const void *data, size_t length)
{
    errno = ENOSPC; /* for a short write */
    if (pwrite(fd, data, length, *end) != (ssize_t)length) {
        return false;
    }
    *end += (int64_t)length;
    return true;
}

static bool
write_record(int fd, int64_t *end, const HistoryVersion *version, GBytes *content)
{
    g_autoptr(GByteArray) record = g_byte_array_new();

    q_put_u8(record, content != NULL);
    history_version_encode(version, record);
    q_wire_seal(record);
    uint32_t length = GUINT32_TO_LE(record->len);
    g_byte_array_prepend(record, (const guint8 *)&length, sizeof length);
    if (content != NULL) {
        g_byte_array_append(record, g_bytes_get_data(content, NULL), version->size_bytes);
    }
    return write_at(fd, end, record->data, record->len);
}

static bool
has_room(int fd, int64_t bytes)
{
    struct statvfs space;

    errno = ENOSPC;
    return fstatvfs(fd, &space) == 0
           && space.f_bfree * space.f_frsize >= (uint64_t)bytes + FREE_MIN_BYTES;
}

static int64_t
estimate_bytes(const GPtrArray *versions)
{
    int64_t bytes = 0;

    for (guint i = 0; i < versions->len; i++) {
        bytes += ((const HistoryVersion *)versions->pdata[i])->size_bytes + RECORD_USUAL_BYTES;
    }
    return bytes;
}

static void
mark_stored(HistoryVersion *version, int64_t record_end)
{
    version->offset = record_end - version->size_bytes;
    g_clear_pointer(&version->content, g_bytes_unref);
}

static bool
rewrite(HistoryStore *store, GError **error)
{
    g_autofree char *temporary = g_strconcat(store->path, ".new", NULL);
    g_autofree char *directory = g_path_get_dirname(store->path);
    g_autoptr(GPtrArray) all = history_log_versions(store->log);
    g_autofree int64_t *ends = g_new0(int64_t, all->len + 1);
    const uint64_t header[] = { GUINT64_TO_LE(MAGIC), GUINT64_TO_LE(store->lineage) };
    int64_t end = 0;
    int fd = open(temporary, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    bool written =
        fd >= 0 && has_room(fd, estimate_bytes(all)) && write_at(fd, &end, header, sizeof header);

    for (guint i = 0; written && i < all->len; i++) {
        g_autoptr(GBytes) content = NULL;

        /* A damaged content is left out, and fetched again after the next start. */
        history_log_stored(store->log, all->pdata[i], &content, NULL);
        written = write_record(fd, &end, all->pdata[i], content);
        ends[i] = end;
    }
    if (!written || fdatasync(fd) != 0 || rename(temporary, store->path) != 0) {
        q_set_error_errno(error, errno, "cannot write '%s'", temporary);
        if (fd >= 0) {
            unlink(temporary);
            close(fd);
        }
        return false;
    }
    for (guint i = 0; i < all->len; i++) {
        mark_stored(all->pdata[i], ends[i]);
    }
    if (store->fd >= 0) {
        close(store->fd);
    }
    store->fd = fd;
    store->end = store->synced_end = end;
    store->needs_rewrite = store->log->must_purge = false;
    g_hash_table_remove_all(store->log->unsaved);
    return q_sync_path(directory, O_DIRECTORY, error);
}

bool
history_store_save(HistoryStore *store, GError **error)
{
    GHashTableIter iter;
    gpointer each;

    if (store->needs_rewrite || store->log->must_purge) {
        return rewrite(store, error);
    }
    g_hash_table_iter_init(&iter, store->log->unsaved);
    while (g_hash_table_iter_next(&iter, &each, NULL)) {
        HistoryVersion *version = each;

        if (!has_room(store->fd, 0)
            || !write_record(store->fd, &store->end, version, version->content)) {
            store->needs_rewrite = true; /* a part of the record may be there */
            return q_set_error_errno(error, errno, "cannot write '%s'", store->path);
        }
        if (version->content != NULL) {
            mark_stored(version, store->end);
        }
        g_hash_table_iter_remove(&iter);
    }
    return true;
}

bool
history_store_sync(HistoryStore *store, GError **error)
{
    if (store->synced_end == store->end) {
        return true;
    }
    if (fdatasync(store->fd) != 0) {
        store->needs_rewrite = true;
        return q_set_error_errno(error, errno, "cannot write '%s'", store->path);
    }
    store->synced_end = store->end;

    g_autoptr(GPtrArray) all = history_log_versions(store->log);
    return store->end <= (estimate_bytes(all) * 5 / 4) + SLACK_BYTES || rewrite(store, error);
}
