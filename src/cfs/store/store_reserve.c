#include "cfs/store/store_reserve.h"
#include <fcntl.h>
#include <sys/stat.h>
#include <stdint.h>
#include <sys/statvfs.h>
#include <unistd.h>

enum {
    LOG_MAX_BYTES = 32 << 20,
    SMALL_SHARE = 16, /* of a small file system, for the log; half as much for the database */
    INDEX_SHARE = 64, /* the index has 8 bytes for each page of the log */
    INDEX_STEP_BYTES = 32 * 1024,
    AMPLE_FACTOR = 4,
    REFILL_PAUSE_US = G_USEC_PER_SEC,
    FILES = 3,
};

typedef struct {
    int fd; /* -1: it could not be opened */
    off_t bytes;
    gboolean behind_end; /* @bytes count from the end of the file, not from its start */
    off_t allocated_end;
} Reserved;

struct StoreReserve {
    Reserved files[FILES];
    int64_t next_us;
};

int64_t
store_reserve_log_bytes(const char *path)
{
    g_autofree char *directory = g_path_get_dirname(path);
    struct statvfs fs;

    return statvfs(directory, &fs) == 0 && fs.f_blocks > 0
               ? (int64_t)MIN(LOG_MAX_BYTES, fs.f_blocks * fs.f_frsize / SMALL_SHARE)
               : LOG_MAX_BYTES;
}

static void
refill(Reserved *file)
{
    struct stat info;
    struct statvfs fs;

    if (file->fd < 0 || fstat(file->fd, &info) != 0) {
        return;
    }
    off_t end = file->bytes + (file->behind_end ? info.st_size : 0);
    /* Truncating a file frees what was allocated behind its end. */
    off_t allocated_end = MIN(file->allocated_end, info.st_blocks * S_BLKSIZE);
    if (end - allocated_end > file->bytes / 4 && fstatvfs(file->fd, &fs) == 0
        && fs.f_bavail * fs.f_frsize > (uint64_t)file->bytes * AMPLE_FACTOR
        && fallocate(file->fd, FALLOC_FL_KEEP_SIZE, 0, end) == 0) {
        file->allocated_end = end;
    }
}

void
store_reserve_refill(StoreReserve *reserve)
{
    int64_t now_us = g_get_monotonic_time();

    if (now_us < reserve->next_us) {
        return;
    }
    reserve->next_us = now_us + REFILL_PAUSE_US;
    for (int i = 0; i < FILES; i++) {
        refill(&reserve->files[i]);
    }
}

static Reserved
open_reserved(const char *path, const char *suffix, off_t bytes, gboolean behind_end)
{
    g_autofree char *name = g_strconcat(path, suffix, NULL);

    return (Reserved){ open(name, O_WRONLY | O_CLOEXEC), bytes, behind_end, 0 };
}

StoreReserve *
store_reserve_new(const char *path)
{
    StoreReserve *reserve = g_new0(StoreReserve, 1);
    off_t log_bytes = store_reserve_log_bytes(path);

    reserve->files[0] = open_reserved(path, "-wal", log_bytes, FALSE);
    reserve->files[1] =
        open_reserved(path, "-shm", (log_bytes / INDEX_SHARE) + INDEX_STEP_BYTES, FALSE);
    reserve->files[2] = open_reserved(path, "", log_bytes / 2, TRUE);
    store_reserve_refill(reserve);
    return reserve;
}

void
store_reserve_free(StoreReserve *reserve)
{
    for (int i = 0; reserve != NULL && i < FILES; i++) {
        if (reserve->files[i].fd >= 0) {
            close(reserve->files[i].fd);
        }
    }
    g_free(reserve);
}
