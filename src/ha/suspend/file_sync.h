#pragma once
#include <glib.h>
#include <sys/types.h>

/*
 * An fsync of files that other processes have open (S54 b), which works after their death too.
 * It runs in a thread with a descriptor table of its own: on a dead NFS server even close() blocks,
 * and every child of the LRM would have to close a shared descriptor.
 */
typedef struct FileSync FileSync;

typedef struct {
    pid_t pid;
    int fd;
} OpenFile;

typedef enum { FILE_SYNC_PENDING, FILE_SYNC_DONE, FILE_SYNC_FAILED } FileSyncState;

/** file_sync_new: begins to take hold of @files (element-type OpenFile). */
FileSync *file_sync_new(const GArray *files);
void file_sync_hold(FileSync *sync, int wait_ms); /* waits for that; call it before a kill */
void file_sync_begin(FileSync *sync);
FileSyncState file_sync_state(FileSync *sync);
FileSyncState file_sync_wait(FileSync *sync, int wait_ms);
void file_sync_free(FileSync *sync); /* does not wait for its thread */
G_DEFINE_AUTOPTR_CLEANUP_FUNC(FileSync, file_sync_free)
