#include "cfs/client/changes.h"
#include <errno.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>
#include "sys/clock.h"

enum { STALE_MS = 1000 };

/* The file outlives cfsd, so that readers keep their mapping. cfsd holds a lock on it. */
typedef struct {
    int64_t beat_ms; /* CLOCK_BOOTTIME */
    uint64_t counters[CFS_COUNTERS];
} Page;

struct CfsChanges {
    int fd;
    Page *page;
};

CfsCounter
cfs_counter_of_status(const char *node, const char *key)
{
    guint hash = (g_str_hash(node) * 2654435761U) ^ g_str_hash(key);

    return g_str_has_prefix(key, "rrd/")
               ? CFS_COUNTER_NONE
               : CFS_COUNTER_FIRST_STATUS + (hash % (CFS_COUNTERS - CFS_COUNTER_FIRST_STATUS));
}

/* Allocated now: a write to a hole in a full file system raises SIGBUS. Returns: 0 or an errno */
static int
prepare_file(int fd, bool writes)
{
    struct stat info;

    if (writes) {
        return fchmod(fd, 0644) != 0 ? errno : posix_fallocate(fd, 0, sizeof(Page));
    }
    return fstat(fd, &info) == 0 && info.st_size >= (off_t)sizeof(Page) ? 0 : ENODATA;
}

static CfsChanges *
map_file(const char *socket_path, bool writes, GError **error)
{
    g_autofree char *path = g_strconcat(socket_path, CFS_CHANGES_SUFFIX, NULL);
    int fd = open(path, (writes ? O_RDWR | O_CREAT : O_RDONLY) | O_CLOEXEC, 0644);
    int failure = fd < 0 ? errno : prepare_file(fd, writes);
    void *page = MAP_FAILED;

    if (failure == 0) {
        page = mmap(NULL, sizeof(Page), PROT_READ | (writes ? PROT_WRITE : 0), MAP_SHARED, fd, 0);
        failure = errno;
    }
    if (page == MAP_FAILED) {
        if (fd >= 0) {
            close(fd);
        }
        q_set_error_errno(error, failure, "cannot map '%s'", path);
        return NULL;
    }
    return g_memdup2(&(CfsChanges){ fd, page }, sizeof(CfsChanges));
}

CfsChanges *
cfs_changes_open(const char *socket_path, GError **error)
{
    return map_file(socket_path, false, error);
}

void
cfs_changes_free(CfsChanges *changes)
{
    if (changes != NULL) {
        munmap(changes->page, sizeof(Page));
        close(changes->fd);
        g_free(changes);
    }
}

uint64_t
cfs_changes_stamp(const CfsChanges *changes, CfsCounter counter)
{
    struct flock lock = { .l_type = F_RDLCK, .l_whence = SEEK_SET };

    if (changes == NULL || counter >= CFS_COUNTERS || fcntl(changes->fd, F_OFD_GETLK, &lock) != 0
        || lock.l_type == F_UNLCK
        || q_clock_boot_ms() - __atomic_load_n(&changes->page->beat_ms, __ATOMIC_ACQUIRE)
               > STALE_MS) {
        return 0;
    }
    return __atomic_load_n(&changes->page->counters[counter], __ATOMIC_SEQ_CST);
}

CfsChanges *
cfs_changes_create(const char *socket_path, GError **error)
{
    g_autoptr(CfsChanges) changes = map_file(socket_path, true, error);
    struct flock lock = { .l_type = F_WRLCK, .l_whence = SEEK_SET };

    if (changes == NULL) {
        return NULL;
    }
    for (int counter = 0; counter < CFS_COUNTERS; counter++) {
        cfs_changes_count(changes, counter);
    }
    if (fcntl(changes->fd, F_SETLK, &lock) != 0) {
        q_set_error_errno(error, errno, "cannot lock '%s" CFS_CHANGES_SUFFIX "'", socket_path);
        return NULL;
    }
    cfs_changes_beat(changes);
    return g_steal_pointer(&changes);
}

void
cfs_changes_count(CfsChanges *changes, CfsCounter counter)
{
    if (counter < CFS_COUNTERS) {
        __atomic_add_fetch(&changes->page->counters[counter], 1, __ATOMIC_SEQ_CST);
    }
}

void
cfs_changes_beat(CfsChanges *changes)
{
    __atomic_store_n(&changes->page->beat_ms, q_clock_boot_ms(), __ATOMIC_RELEASE);
}
