#include "ha/suspend/file_sync.h"
#include <pthread.h>
#include <sys/pidfd.h>
#include <unistd.h>

enum { STACK_BYTES = 256 * 1024 };

struct FileSync {
    GMutex lock;
    GCond changed;
    GArray *files;
    bool is_held, is_begun;
    FileSyncState state;
};

static void
sync_clear(gpointer data)
{
    FileSync *sync = data;

    g_array_unref(sync->files);
    g_cond_clear(&sync->changed);
    g_mutex_clear(&sync->lock);
}

/* Replaces each descriptor number by one of this thread. */
static bool
take_files(GArray *files)
{
    if (close_range(0, ~0U, CLOSE_RANGE_UNSHARE) < 0) {
        return false;
    }
    for (guint i = 0; i < files->len; i++) {
        OpenFile *file = &g_array_index(files, OpenFile, i);

        file->fd = pidfd_getfd(pidfd_open(file->pid, 0), file->fd, 0);
        if (file->fd < 0) {
            return false;
        }
    }
    return true;
}

static void *
run_thread(void *data)
{
    FileSync *sync = data;
    bool ok = take_files(sync->files);

    g_mutex_lock(&sync->lock);
    sync->is_held = true;
    g_cond_broadcast(&sync->changed);
    while (!sync->is_begun) {
        g_cond_wait(&sync->changed, &sync->lock);
    }
    g_mutex_unlock(&sync->lock);
    for (guint i = 0; ok && i < sync->files->len; i++) {
        ok = fsync(g_array_index(sync->files, OpenFile, i).fd) == 0;
    }
    g_mutex_lock(&sync->lock);
    sync->state = ok ? FILE_SYNC_DONE : FILE_SYNC_FAILED;
    g_cond_broadcast(&sync->changed);
    g_mutex_unlock(&sync->lock);
    g_atomic_rc_box_release_full(sync, sync_clear);
    return NULL;
}

static bool
start_thread(FileSync *sync)
{
    pthread_attr_t attributes;
    pthread_t thread;

    pthread_attr_init(&attributes);
    pthread_attr_setstacksize(&attributes, STACK_BYTES);
    pthread_attr_setdetachstate(&attributes, PTHREAD_CREATE_DETACHED);
    bool started =
        pthread_create(&thread, &attributes, run_thread, g_atomic_rc_box_acquire(sync)) == 0;
    pthread_attr_destroy(&attributes);
    if (!started) {
        g_atomic_rc_box_release(sync);
    }
    return started;
}

FileSync *
file_sync_new(const GArray *files)
{
    FileSync *sync = g_atomic_rc_box_new0(FileSync);

    g_mutex_init(&sync->lock);
    g_cond_init(&sync->changed);
    sync->files = g_array_copy((GArray *)files);
    if (files->len == 0 || !start_thread(sync)) {
        sync->state = files->len == 0 ? FILE_SYNC_DONE : FILE_SYNC_FAILED;
    }
    return sync;
}

void
file_sync_hold(FileSync *sync, int wait_ms)
{
    int64_t end_us = g_get_monotonic_time() + (wait_ms * G_TIME_SPAN_MILLISECOND);
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&sync->lock);

    while (sync->state == FILE_SYNC_PENDING && !sync->is_held
           && g_cond_wait_until(&sync->changed, &sync->lock, end_us)) {
    }
}

void
file_sync_begin(FileSync *sync)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&sync->lock);

    sync->is_begun = true;
    g_cond_broadcast(&sync->changed);
}

FileSyncState
file_sync_wait(FileSync *sync, int wait_ms)
{
    int64_t end_us = g_get_monotonic_time() + (wait_ms * G_TIME_SPAN_MILLISECOND);
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&sync->lock);

    while (sync->state == FILE_SYNC_PENDING && wait_ms > 0
           && g_cond_wait_until(&sync->changed, &sync->lock, end_us)) {
    }
    return sync->state;
}

FileSyncState
file_sync_state(FileSync *sync)
{
    return file_sync_wait(sync, 0);
}

void
file_sync_free(FileSync *sync)
{
    if (sync != NULL) {
        file_sync_begin(sync);
        g_atomic_rc_box_release_full(sync, sync_clear);
    }
}
