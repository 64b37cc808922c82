#include "storage/restic/file_cache.h"
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "sys/fd.h"
#include "sys/file.h"
#include "sys/space.h"

/* Each key has one log of records: a ResticListed, and the file. A log only grows or is replaced,
 * so its mappings stay valid. It needs no lock and no fsync(), because a torn record fails its
 * hash.
 */

constexpr time_t UNUSED_S = 45 * 24 * 3600;

struct ResticFileCache {
    char *directory, *path; /* (nullable) */
    const GArray *listing;
    uint64_t max_bytes;
    GBytes **files; /* for each entry of the listing; (nullable) */
    bool *is_new;
    uint64_t log_bytes, used_bytes;
    bool is_torn; /* whatever was appended could not be found */
};

static void
read_log(ResticFileCache *cache, GBytes *log)
{
    size_t length = 0, at = 0;
    const uint8_t *bytes = g_bytes_get_data(log, &length);
    ResticListed record;

    while (length - at >= sizeof record) {
        memcpy(&record, bytes + at, sizeof record);
        size_t start = at + sizeof record, size = (size_t)record.size_bytes;
        if (record.size_bytes <= 0 || size > length - start) {
            break;
        }
        const ResticListed *listed = restic_listed_find(cache->listing, &record.id);
        if (listed != nullptr && listed->size_bytes == record.size_bytes
            && listed->stamp == record.stamp) {
            GBytes **file = &cache->files[listed - (const ResticListed *)cache->listing->data];
            ResticId hash = restic_id_of(bytes + start, size);

            if (!restic_id_equal(&hash, &record.id)) {
                break;
            }
            if (*file == nullptr) {
                *file = g_bytes_new_from_bytes(log, start, size);
                cache->used_bytes += sizeof record + size;
            }
        }
        at = start + size;
    }
    cache->log_bytes = length;
    cache->is_torn = at != length;
}

ResticFileCache *
restic_file_cache_open(const char *directory, const char *key, const GArray *listing,
                       uint64_t max_bytes)
{
    ResticFileCache *cache = g_new(ResticFileCache, 1);
    ResticId name = restic_id_of(key, strlen(key));

    *cache = (ResticFileCache){ .directory = g_strdup(directory),
                                .listing = listing,
                                .max_bytes = max_bytes,
                                .files = g_new0(GBytes *, listing->len),
                                .is_new = g_new0(bool, listing->len) };
    if (directory == nullptr) {
        return cache;
    }
    cache->path = g_build_filename(directory, restic_id_text(&name).text, nullptr);
    g_autoptr(GMappedFile) mapped = g_mapped_file_new(cache->path, FALSE, nullptr);
    if (mapped != nullptr) {
        g_autoptr(GBytes) log = g_mapped_file_get_bytes(mapped);

        read_log(cache, log);
        utimensat(AT_FDCWD, cache->path, nullptr, 0);
    }
    return cache;
}

void
restic_file_cache_free(ResticFileCache *cache)
{
    for (guint i = 0; i < cache->listing->len; i++) {
        g_clear_pointer(&cache->files[i], g_bytes_unref);
    }
    g_free(cache->files);
    g_free(cache->is_new);
    g_free(cache->directory);
    g_free(cache->path);
    g_free(cache);
}

GBytes *
restic_file_cache_get(const ResticFileCache *cache, guint index)
{
    return cache->files[index] != nullptr ? g_bytes_ref(cache->files[index]) : nullptr;
}

void
restic_file_cache_put(ResticFileCache *cache, guint index, GBytes *content)
{
    int64_t listed_bytes = g_array_index(cache->listing, ResticListed, index).size_bytes;

    if (content == nullptr || cache->files[index] != nullptr || listed_bytes <= 0
        || (size_t)listed_bytes != g_bytes_get_size(content)) {
        return;
    }
    uint64_t used_bytes = cache->used_bytes + sizeof(ResticListed) + g_bytes_get_size(content);
    if (used_bytes <= cache->max_bytes / 2) { /* a log may be half garbage */
        cache->files[index] = g_bytes_ref(content);
        cache->is_new[index] = true;
        cache->used_bytes = used_bytes;
    }
}

/* ------------------------------------------------------------------ saving */

typedef struct {
    const char *name;
    struct stat info;
} Log;

static int
newest_first(gconstpointer a, gconstpointer b)
{
    struct timespec one = ((const Log *)a)->info.st_mtim, other = ((const Log *)b)->info.st_mtim;

    return one.tv_sec != other.tv_sec ? (one.tv_sec < other.tv_sec ? 1 : -1)
                                      : (int)(other.tv_nsec - one.tv_nsec);
}

static void
evict(const ResticFileCache *cache)
{
    g_autoptr(GPtrArray) names = q_dir_names(cache->directory, "*");
    g_autoptr(GArray) logs = g_array_new(FALSE, FALSE, sizeof(Log));
    int fd = open(cache->directory, O_PATH | O_DIRECTORY | O_CLOEXEC);
    uint64_t total_bytes = 0;

    if (fd < 0) {
        return;
    }
    for (guint i = 0; i < names->len; i++) {
        Log log = { names->pdata[i] };

        if (fstatat(fd, log.name, &log.info, 0) == 0) {
            g_array_append_val(logs, log);
        }
    }
    g_array_sort(logs, newest_first);
    for (guint i = 0; i < logs->len; i++) {
        const Log *log = &g_array_index(logs, Log, i);

        total_bytes += (uint64_t)log->info.st_size;
        if (total_bytes > cache->max_bytes
            || g_array_index(logs, Log, 0).info.st_mtime - log->info.st_mtime > UNUSED_S) {
            unlinkat(fd, log->name, 0);
        }
    }
    close(fd);
}

/* One write for each record, so that those of two processes do not mix. */
static bool
write_records(const ResticFileCache *cache, int fd, bool only_new)
{
    g_autoptr(GByteArray) record = g_byte_array_new();
    bool ok = true;

    for (guint i = 0; ok && i < cache->listing->len; i++) {
        GBytes *file = cache->files[i];

        if (file != nullptr && (cache->is_new[i] || !only_new)) {
            g_byte_array_set_size(record, 0);
            g_byte_array_append(record, (uint8_t *)&g_array_index(cache->listing, ResticListed, i),
                                sizeof(ResticListed));
            g_byte_array_append(record, g_bytes_get_data(file, nullptr),
                                (guint)g_bytes_get_size(file));
            ok = q_write_all(fd, record->data, record->len);
        }
    }
    return close(fd) == 0 && ok;
}

void
restic_file_cache_save(ResticFileCache *cache)
{
    uint64_t new_bytes = 0;

    for (guint i = 0; i < cache->listing->len; i++) {
        new_bytes +=
            cache->is_new[i] ? sizeof(ResticListed) + g_bytes_get_size(cache->files[i]) : 0;
    }
    bool replaces = cache->is_torn || cache->log_bytes + new_bytes > 2 * cache->used_bytes;
    if (cache->path == nullptr || (new_bytes == 0 && !replaces)
        || !q_file_make_dir(cache->directory, 0700, nullptr)
        || !q_space_check(cache->directory, replaces ? cache->used_bytes : new_bytes, 0, nullptr)) {
        return;
    }
    g_autofree char *draft = g_strconcat(cache->path, ".XXXXXX", nullptr);
    int fd = replaces ? mkostemp(draft, O_CLOEXEC)
                      : open(cache->path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0) {
        return;
    }
    bool is_written = write_records(cache, fd, !replaces);
    if (replaces && (!is_written || rename(draft, cache->path) != 0)) {
        unlink(draft);
    }
    evict(cache);
}
