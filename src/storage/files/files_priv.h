#pragma once
#include "storage/files/files.h"

/* One file system; `files` is what its open() gave. NULL for the node's own. */
typedef struct NfsFiles NfsFiles;

struct Files {
    NfsFiles *nfs; /* NULL: the node's own file system */
    char *root;    /* (nullable): of an untrusted storage (open.h) */
};

/** files_sync_name: makes the entry @path of a mounted directory durable. Returns: 0 or an errno */
int files_sync_name(Files *files, const char *path);

NfsFiles *nfs_files_open(const QSection *section, GError **error);
void nfs_files_close(NfsFiles *files);
int nfs_files_stat(NfsFiles *files, const char *path, FileInfo *info);
int nfs_files_room(NfsFiles *files, struct statvfs *fs);
void nfs_files_names(NfsFiles *files, const char *folder, GPtrArray *names);
ssize_t nfs_files_read(NfsFiles *files, const char *path, void *into, size_t length,
                       uint64_t offset);
int nfs_files_make_folder(NfsFiles *files, const char *path);
int nfs_files_create(NfsFiles *files, const char *path);
int nfs_files_set_size(NfsFiles *files, const char *path, uint64_t size_bytes);
int nfs_files_write(NfsFiles *files, const char *path, const char *text);
int nfs_files_rename(NfsFiles *files, const char *from, const char *to);
int nfs_files_link(NfsFiles *files, const char *from, const char *to);
int nfs_files_remove(NfsFiles *files, const char *path);
int nfs_files_remove_folder(NfsFiles *files, const char *path);
int nfs_files_chmod(NfsFiles *files, const char *path, int mode);

struct nfsfh;
int nfs_file_open(NfsFiles *files, const char *path, bool create, struct nfsfh **file);
void nfs_file_close(NfsFiles *files, struct nfsfh *file);
int nfs_file_sync(NfsFiles *files, struct nfsfh *file);
/* These two return the number of bytes, or a negative errno. */
int nfs_file_read(NfsFiles *files, struct nfsfh *file, void *into, size_t length, uint64_t offset);
int nfs_file_write(NfsFiles *files, struct nfsfh *file, const void *bytes, size_t length,
                   uint64_t offset);
