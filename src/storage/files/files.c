#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>
#include "storage/files/files_priv.h"
#include "storage/files/open.h"
#include "sys/fd.h"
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
    files->root = storage_untrusted_root(section);
    return files;
}

Files *
files_open_at(char **path)
{
    g_autofree char *given = *path;
    Files *files = g_new0(Files, 1);

    *path = storage_locate_path(given, &files->root);
    return files;
}

void
files_close(Files *files)
{
    if (files != NULL) {
        nfs_files_close(files->nfs);
        g_free(files->root);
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
    g_auto(StoragePin) pin = { 0 };
    int failed = storage_pin(files->root, path, &pin);
    if (failed != 0 || stat(pin.path, &st) < 0) {
        return failed != 0 ? failed : errno;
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
    g_auto(StoragePin) pin = { 0 };
    DIR *dir = files->nfs == NULL && storage_pin(files->root, folder, &pin) == 0 ? opendir(pin.path)
                                                                                 : NULL;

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
    int fd = storage_open_beneath(files->root, path, O_RDONLY, 0);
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
    g_auto(StoragePin) entry = { 0 }, made = { 0 };
    int failed = storage_pin_entry(files->root, path, &entry);
    if (failed == 0 && mkdir(entry.path, FOLDER_MODE) != 0) {
        failed = errno == EEXIST ? storage_pin(files->root, path, &made) : errno;
    }
    return failed;
}

int
files_create(Files *files, const char *path)
{
    if (files->nfs != NULL) {
        return nfs_files_create(files->nfs, path);
    }
    int fd = storage_open_beneath(files->root, path, O_WRONLY | O_CREAT | O_EXCL, FILE_MODE);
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
    int fd = storage_open_beneath(files->root, path, O_RDWR, 0);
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

/* q_file_write_atomic() would follow a link that waits under the name of its temporary file. */
static int
write_beneath(Files *files, const char *path, const char *text)
{
    g_autofree char *directory = g_path_get_dirname(path), *id = g_uuid_string_random();
    g_autofree char *draft = g_strdup_printf("%s/.%s.tmp", directory, id);
    int fd = storage_open_beneath(files->root, draft, O_WRONLY | O_CREAT | O_EXCL, FILE_MODE);

    if (fd < 0) {
        return errno;
    }
    int failed = q_write_all(fd, text, strlen(text)) && fsync(fd) == 0 ? 0 : errno;
    close(fd);
    failed = failed != 0 ? failed : files_rename(files, draft, path);
    if (failed != 0) {
        files_remove(files, draft);
    }
    return failed != 0 ? failed : files_sync_name(files, path);
}

int
files_write(Files *files, const char *path, const char *text)
{
    if (files->nfs != NULL) {
        return nfs_files_write(files->nfs, path, text);
    }
    if (files->root != NULL) {
        return write_beneath(files, path, text);
    }
    return q_file_write_atomic(path, text, strlen(text), FILE_MODE, NULL) ? 0 : EIO;
}

int
files_rename(Files *files, const char *from, const char *to)
{
    if (files->nfs != NULL) {
        return nfs_files_rename(files->nfs, from, to);
    }
    g_auto(StoragePin) old = { 0 }, new = { 0 };
    int failed = storage_pin_entry(files->root, from, &old);
    failed = failed != 0 ? failed : storage_pin_entry(files->root, to, &new);
    return failed == 0 && rename(old.path, new.path) < 0 ? errno : failed;
}

int
files_remove(Files *files, const char *path)
{
    if (files->nfs != NULL) {
        return nfs_files_remove(files->nfs, path);
    }
    g_auto(StoragePin) entry = { 0 };
    int failed = storage_pin_entry(files->root, path, &entry);
    return failed == 0 && unlink(entry.path) < 0 ? errno : failed;
}

int
files_remove_folder(Files *files, const char *path)
{
    if (files->nfs != NULL) {
        return nfs_files_remove_folder(files->nfs, path);
    }
    g_auto(StoragePin) entry = { 0 };
    int failed = storage_pin_entry(files->root, path, &entry);
    return failed == 0 && rmdir(entry.path) < 0 ? errno : failed;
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
    g_auto(StoragePin) pin = { 0 };
    failed = storage_pin(files->root, path, &pin);
    if (failed != 0) {
        return failed;
    }
    if (!on) {
        files_set_immutable(pin.path, false);
    }
    if (chmod(pin.path, mode) < 0) {
        failed = errno;
    }
    if (on) {
        files_set_immutable(pin.path, true);
    }
    return failed;
}
