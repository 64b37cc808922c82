#include "storage/files_priv.h"
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>
#include "sys/file.h"

#define FOLDER_MODE 0740
#define FILE_MODE 0640
#define PROTECTED_MODE 0444

Files *
files_open(const QSection *section, GError **error)
{
    NfsFiles *nfs = NULL;

    if (section != NULL && files_by_nfs(section)
        && (nfs = nfs_files_open(section, error)) == NULL) {
        return NULL;
    }
    Files *files = g_new0(Files, 1);
    files->nfs = nfs;
    return files;
}

void
files_close(Files *files)
{
    if (files != NULL) {
        nfs_files_close(files->nfs);
        g_free(files);
    }
}

int
files_stat(Files *files, const char *path, FileInfo *info)
{
    struct stat st;

    if (files->nfs != NULL) {
        return nfs_files_stat(files->nfs, path, info);
    }
    if (stat(path, &st) < 0) {
        return errno;
    }
    *info = (FileInfo){ S_ISDIR(st.st_mode), st.st_size, (uint64_t)st.st_blocks * 512, st.st_ctime,
                        st.st_mtime };
    return 0;
}

bool
files_exist(Files *files, const char *path)
{
    FileInfo info;

    return files_stat(files, path, &info) == 0;
}

int
files_room(Files *files, struct statvfs *fs)
{
    return files->nfs != NULL ? nfs_files_room(files->nfs, fs) : ENOSYS;
}

GPtrArray *
files_names(Files *files, const char *folder)
{
    GPtrArray *names = g_ptr_array_new_with_free_func(g_free);
    DIR *dir = files->nfs == NULL ? opendir(folder) : NULL;

    if (files->nfs != NULL) {
        nfs_files_names(files->nfs, folder, names);
    }
    for (struct dirent *entry; dir != NULL && (entry = readdir(dir)) != NULL;) {
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0) {
            g_ptr_array_add(names, g_strdup(entry->d_name));
        }
    }
    if (dir != NULL) {
        closedir(dir);
    }
    return names;
}

ssize_t
files_read(Files *files, const char *path, void *into, size_t length, uint64_t offset)
{
    if (files->nfs != NULL) {
        return nfs_files_read(files->nfs, path, into, length, offset);
    }
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t got = fd >= 0 ? pread(fd, into, length, offset) : -1;
    if (fd >= 0) {
        close(fd);
    }
    return got;
}

int
files_make_folder(Files *files, const char *path)
{
    if (files->nfs != NULL) {
        return nfs_files_make_folder(files->nfs, path);
    }
    return mkdir(path, FOLDER_MODE) == 0 || errno == EEXIST ? 0 : errno;
}

int
files_create(Files *files, const char *path)
{
    if (files->nfs != NULL) {
        return nfs_files_create(files->nfs, path);
    }
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, FILE_MODE);
    if (fd < 0) {
        return errno;
    }
    close(fd);
    return 0;
}

int
files_set_size(Files *files, const char *path, uint64_t size_bytes, bool allocate)
{
    if (files->nfs != NULL) {
        return nfs_files_set_size(files->nfs, path, size_bytes);
    }
    /* Where fallocate() is unsupported, as on NFSv3, posix_fallocate() reads and writes. */
    int fd = open(path, O_RDWR | O_CLOEXEC);
    if (fd < 0) {
        return errno;
    }
    int failed = ftruncate(fd, size_bytes) < 0 ? errno : 0;
    if (failed == 0 && allocate) {
        failed = posix_fallocate(fd, 0, size_bytes);
    }
    if (failed == 0 && fsync(fd) < 0) {
        failed = errno;
    }
    close(fd);
    return failed;
}

int
files_write(Files *files, const char *path, const char *text)
{
    if (files->nfs != NULL) {
        return nfs_files_write(files->nfs, path, text);
    }
    return q_file_write_atomic(path, text, strlen(text), FILE_MODE, NULL) ? 0 : EIO;
}

int
files_rename(Files *files, const char *from, const char *to)
{
    if (files->nfs != NULL) {
        return nfs_files_rename(files->nfs, from, to);
    }
    return rename(from, to) < 0 ? errno : 0;
}

int
files_remove(Files *files, const char *path)
{
    if (files->nfs != NULL) {
        return nfs_files_remove(files->nfs, path);
    }
    return unlink(path) < 0 ? errno : 0;
}

int
files_remove_folder(Files *files, const char *path)
{
    if (files->nfs != NULL) {
        return nfs_files_remove_folder(files->nfs, path);
    }
    return rmdir(path) < 0 ? errno : 0;
}

void
files_set_immutable(const char *path, bool on)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC), flags = 0;

    /* Not every file system knows the flag; the mode says it there. */
    if (fd >= 0 && ioctl(fd, FS_IOC_GETFLAGS, &flags) == 0) {
        flags = on ? flags | FS_IMMUTABLE_FL : flags & ~FS_IMMUTABLE_FL;
        ioctl(fd, FS_IOC_SETFLAGS, &flags);
    }
    if (fd >= 0) {
        close(fd);
    }
}

int
files_protect(Files *files, const char *path, bool on)
{
    int mode = on ? PROTECTED_MODE : FILE_MODE, failed = 0;

    if (files->nfs != NULL) {
        return nfs_files_chmod(files->nfs, path, mode);
    }
    if (!on) {
        files_set_immutable(path, false);
    }
    if (chmod(path, mode) < 0) {
        failed = errno;
    }
    if (on) {
        files_set_immutable(path, true);
    }
    return failed;
}
