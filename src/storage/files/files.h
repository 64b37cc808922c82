#pragma once
#include <sys/statvfs.h>
#include "storage/core/storage_cfg.h"

/*
 * The few things that a storage of files needs of its file system: the node's own, or that of an
 * NFS server through libnfs, in the lab. Paths are those of the storage as a
 * mounted one, below its `path`. Functions return 0 or an errno. On an untrusted storage they stay
 * beneath that directory, as open.h describes.
 */
typedef struct Files Files;

/** files_open: for one piece of work; connects to the server where there is one.
 *  @section: (nullable): NULL for paths of this node that belong to no storage */
Files *files_open(const QSection *section, GError **error);
/** files_open_at: for a path that root has given. @path: (inout): as of storage_locate_path() */
Files *files_open_at(char **path);
void files_close(Files *files);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(Files, files_close)

typedef struct {
    bool is_folder;
    uint64_t size_bytes, used_bytes;
    int64_t ctime_s, mtime_s;
} FileInfo;
int files_stat(Files *files, const char *path, FileInfo *info);
bool files_exist(Files *files, const char *path);

int files_room(Files *files, struct statvfs *fs); /* of an NFS server */

/** files_names: (transfer full): char *; empty if there is no such folder */
GPtrArray *files_names(Files *files, const char *folder);
/** files_read: Returns: bytes read, less than @length at the end of the file; -1 on any error */
ssize_t files_read(Files *files, const char *path, void *into, size_t length, uint64_t offset);

int files_make_folder(Files *files, const char *path); /* 0 if it is there */
int files_create(Files *files, const char *path);      /* empty; EEXIST if it is there */
int files_set_size(Files *files, const char *path, uint64_t size_bytes, bool allocate);
int files_write(Files *files, const char *path, const char *text); /* the whole of a small file */
int files_rename(Files *files, const char *from, const char *to);
/** files_publish: a rename that fails with EEXIST instead of replacing, and survives a power cut */
int files_publish(Files *files, const char *from, const char *to);
int files_remove(Files *files, const char *path);
int files_remove_folder(Files *files, const char *path); /* only an empty one */

/* A large file that is read or written once, from start to end. */
typedef struct FileStream FileStream;

/** files_stream_open: a regular file. @create: a new one, to write. @files must outlive it.
 *  @stream: (out) */
int files_stream_open(Files *files, const char *path, bool create, FileStream **stream);
FileStream *files_stream_of(int fd); /* takes @fd, which may be a pipe or a socket */
void files_stream_close(FileStream *stream);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(FileStream, files_stream_close)

/** files_stream_read: @got: (out): 0 at the end. EAGAIN: a pipe has no data yet, call again */
int files_stream_read(FileStream *stream, void *into, size_t length, size_t *got);
/** files_stream_has_room: as q_space_check() */
bool files_stream_has_room(FileStream *stream, size_t length, GError **error);
/** files_stream_write: waits for the disk as it goes, so that files_stream_sync() is short. */
int files_stream_write(FileStream *stream, const void *bytes, size_t length);
int files_stream_sync(FileStream *stream);

/** files_protect: read-only, and immutable where the file system knows that; or writable again */
int files_protect(Files *files, const char *path, bool on);

/** files_set_immutable: a file or folder of the node's own; nothing where that is not known */
void files_set_immutable(const char *path, bool on);

/** files_address: (transfer full): where QEMU opens it: the path, or "nfs://…" */
char *files_address(const QSection *section, const char *path);

/** files_set_nfs_timeout: for a process that may wait long for a reply. Call it before any other
 *  function, and before the first thread starts. */
void files_set_nfs_timeout(int timeout_ms);

/** files_by_nfs: whether a storage is used through libnfs. */
bool files_by_nfs(const QSection *section);
