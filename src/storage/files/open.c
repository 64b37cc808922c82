#include "storage/files/open.h"
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/openat2.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>
#include "storage/files/approvals.h"

/* Source: openat2(2). */

enum { ROOT_LINKS_MAX = 8, RENAME_RACE_TRIES = 100, DIRECTORY_MODE = 0755 };

static int
open_resolving(int directory, const char *path, int flags, mode_t mode, uint64_t resolve)
{
    struct open_how how = { .flags = (unsigned)flags | O_CLOEXEC,
                            .mode = (flags & O_CREAT) != 0 ? mode : 0,
                            .resolve = resolve };
    int fd = -1;

    /* EAGAIN: a rename anywhere on the host has coincided with a ".." in the path. */
    for (int try = 0; try < RENAME_RACE_TRIES; try++) {
        fd = (int)syscall(SYS_openat2, directory, path, &how, sizeof how);
        if (fd >= 0 || errno != EAGAIN) {
            break;
        }
    }
    return fd;
}

/* Closes @fd. Returns: @result, with errno unchanged */
static int
close_and_return(int fd, int result)
{
    int errnum = errno;

    close(fd);
    errno = errnum;
    return result;
}

/* A link is root's if only root can write to its directory, and that is on the root file system: a
 * server can claim any owner. Returns: (transfer full) (nullable): the absolute target */
static char *
read_link_of_root(const char *link)
{
    g_autofree char *parent = g_path_get_dirname(link), *name = g_path_get_basename(link);
    int fd = open_resolving(AT_FDCWD, parent, O_PATH | O_DIRECTORY, 0,
                            RESOLVE_NO_SYMLINKS | RESOLVE_NO_XDEV);
    char target[PATH_MAX] = "";
    struct stat info;

    if (fd < 0) {
        return NULL;
    }
    bool is_roots = fstat(fd, &info) == 0 && info.st_uid == 0
                    && (info.st_mode & (S_IWGRP | S_IWOTH)) == 0
                    && readlinkat(fd, name, target, sizeof target - 1) > 0;
    close(fd);
    return is_roots ? g_canonicalize_filename(target, parent) : NULL;
}

/* Returns: (transfer full) (nullable): @path with its first link replaced, if that is root's */
static char *
follow_link_of_root(const char *path)
{
    for (const char *end = path; *end != '\0';) {
        end = strchrnul(end + 1, '/');
        g_autofree char *head = g_strndup(path, end - path);

        if (g_file_test(head, G_FILE_TEST_IS_SYMLINK)) {
            g_autofree char *target = read_link_of_root(head);

            return target != NULL ? g_strconcat(target, end, NULL) : NULL;
        }
    }
    return NULL;
}

/* The storage's directory may itself lie on the share of its administrator. */
static int
open_root(const char *root)
{
    g_autofree char *path = g_strdup(root);

    for (int links = 0; path != NULL && links <= ROOT_LINKS_MAX; links++) {
        int fd = open_resolving(AT_FDCWD, path, O_PATH | O_DIRECTORY, 0, RESOLVE_NO_SYMLINKS);

        if (fd >= 0 || errno != ELOOP) {
            return fd;
        }
        g_autofree char *with_link = path;
        path = follow_link_of_root(with_link);
    }
    errno = ELOOP;
    return -1;
}

/* No volume can have the name of an archive of the cluster's keys, but a link could lead to one. */
static bool
is_config_archive(int fd)
{
    g_autofree char *link = g_strdup_printf("/proc/self/fd/%d", fd);
    g_autofree char *path = g_file_read_link(link, NULL);

    return path == NULL || g_pattern_match_simple("*/pvecm-backup-*.tar*", path);
}

/* A path may cross mounts or follow links, but not both: a link on a share that is mounted beneath
 * the storage would reach the host's files around that share. */
static int
open_in(int root, const char *relative, int flags, mode_t mode)
{
    int fd = open_resolving(root, relative, flags, mode, RESOLVE_BENEATH | RESOLVE_NO_SYMLINKS);

    if (fd >= 0 || errno != ELOOP) {
        return fd;
    }
    fd = open_resolving(root, relative, flags, mode,
                        RESOLVE_BENEATH | RESOLVE_NO_MAGICLINKS | RESOLVE_NO_XDEV);
    if (fd >= 0 && is_config_archive(fd)) {
        errno = EXDEV;
        return close_and_return(fd, -1);
    }
    return fd;
}

/* Opening a device or a FIFO has effects, so the kind is checked on an O_PATH descriptor. */
static int
reopen(int found, int flags)
{
    g_autofree char *link = g_strdup_printf("/proc/self/fd/%d", found);
    struct stat info;

    if (fstat(found, &info) != 0) {
        return -1;
    }
    if (!S_ISREG(info.st_mode) && !S_ISDIR(info.st_mode)) {
        errno = ENODEV;
        return -1;
    }
    return open(link, flags | O_CLOEXEC);
}

int
storage_open_strictly(const char *root, const char *path, int flags, mode_t mode)
{
    bool creates = (flags & O_CREAT) != 0;

    g_assert(!creates || (flags & O_EXCL) != 0);
    if (root == NULL) {
        return open(path, flags | O_CLOEXEC, mode);
    }
    const char *relative = storage_path_beneath(root, path);
    if (relative == NULL) {
        errno = EXDEV;
        return -1;
    }
    int top = open_root(root);
    if (top < 0) {
        return -1;
    }
    int fd = close_and_return(
        top, open_in(top, *relative != '\0' ? relative : ".", creates ? flags : O_PATH, mode));
    return fd < 0 || creates ? fd : close_and_return(fd, reopen(fd, flags));
}

int
storage_open_beneath(const char *root, const char *path, int flags, mode_t mode)
{
    int fd = storage_open_strictly(root, path, flags, mode), errnum = errno;

    if (fd >= 0 || root == NULL || (errnum != EXDEV && errnum != ELOOP && errnum != ENODEV)) {
        return fd;
    }
    g_autofree char *target_root = NULL;
    g_autofree char *target = storage_follow_approved(root, path, &target_root);
    errno = errnum;
    return target != NULL ? storage_open_strictly(target_root, target, flags, mode) : -1;
}

bool
storage_open_error(GError **error, int errnum, const char *name)
{
    const char *fault = errnum == EXDEV    ? "leads outside its storage"
                        : errnum == ENODEV ? "is not a regular file"
                        : errnum == ELOOP  ? "is reached through a link that cannot be followed"
                                           : NULL;

    if (fault == NULL) {
        return q_set_error_errno(error, errnum, "'%s'", name);
    }
    g_autofree char *remedy = errnum != ENODEV ? storage_approval_remedy(name) : g_strdup("");
    return q_set_error(error, Q_ERROR_INVALID, "'%s' %s%s", name, fault, remedy);
}

static int
open_directory(const char *root, const char *path)
{
    return storage_path_beneath(root, path) != NULL
               ? storage_open_beneath(root, path, O_PATH | O_DIRECTORY, 0)
               : open_root(path);
}

int
storage_make_directories(const char *root, const char *path)
{
    if (root == NULL) {
        return g_mkdir_with_parents(path, DIRECTORY_MODE) == 0 ? 0 : errno;
    }
    int parent = open_root("/");
    for (const char *end = path; parent >= 0 && end[strspn(end, "/")] != '\0';) {
        const char *start = end + strspn(end, "/");

        end = strchrnul(start, '/');
        g_autofree char *level = g_strndup(path, end - path);
        int fd = open_directory(root, level);
        if (fd < 0 && errno == ENOENT
            && (mkdirat(parent, level + (start - path), DIRECTORY_MODE) == 0 || errno == EEXIST)) {
            fd = open_directory(root, level);
        }
        parent = close_and_return(parent, fd);
    }
    return parent >= 0 ? close_and_return(parent, 0) : errno;
}

void
storage_pin_clear(StoragePin *pin)
{
    if (pin->path != NULL && pin->fd >= 0) {
        close(pin->fd);
    }
    g_clear_pointer(&pin->path, g_free);
}

int
storage_pin(const char *root, const char *path, StoragePin *pin)
{
    int fd = root != NULL ? storage_open_beneath(root, path, O_PATH, 0) : -1;

    if (root != NULL && fd < 0) {
        return errno;
    }
    pin->fd = fd;
    pin->path = fd >= 0 ? g_strdup_printf("/proc/%d/fd/%d", getpid(), fd) : g_strdup(path);
    return 0;
}

int
storage_pin_entry(const char *root, const char *path, StoragePin *pin)
{
    if (root == NULL) {
        return storage_pin(NULL, path, pin);
    }
    g_autofree char *parent = g_path_get_dirname(path), *name = g_path_get_basename(path);
    int failed = strcmp(name, "..") != 0 ? storage_pin(root, parent, pin) : EXDEV;
    if (failed == 0) {
        g_autofree char *directory = pin->path;

        pin->path = g_build_filename(directory, name, NULL);
    }
    return failed;
}
