#include "sys/file_shared.h"
#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <fnmatch.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>
#include "base/sorted.h"
#include "base/text_encoding.h"
#include "base/text_lines.h"
#include "sys/clock.h"
#include "sys/fd.h"
#include "sys/system_disk.h"
#include "sys/text_file.h"

/* The program that filled the disk may take the released space first. */
enum { LOCK_POLL_MS = 20, RESERVE_TRIES = 4 };

static bool
fsync_dir(const char *path)
{
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    if (fd < 0) {
        return false;
    }
    /* Filesystems without folder fsync say EINVAL; there is nothing more to ask of them. */
    bool ok = fsync(fd) == 0 || errno == EINVAL;
    close(fd);
    return ok;
}

/* Such as /run. It has nothing to flush, and its writers include daemons that never wait for a
 * disk.
 */
static bool
is_in_memory(int fd)
{
    struct statfs info;

    return fstatfs(fd, &info) == 0 && info.f_type == TMPFS_MAGIC;
}

bool
q_path_is_on_network(const char *path)
{
    struct statfs info;

    return statfs(path, &info) != 0 || info.f_type == NFS_SUPER_MAGIC
           || info.f_type == CIFS_SUPER_MAGIC || info.f_type == SMB2_SUPER_MAGIC;
}

static bool
write_atomic(const char *path, const void *data, size_t length, mode_t mode, GError **error)
{
    g_autofree char *folder = g_path_get_dirname(path);
    g_autofree char *name = g_path_get_basename(path);
    /* Of this thread: another one may write the same file at the same time. */
    g_autofree char *temp = g_strdup_printf("%s/.%s.tmp.%d", folder, name, (int)gettid());
    int fd = open(temp, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, mode);

    if (fd < 0) {
        return q_set_error_errno(error, errno, "cannot write '%s'", path);
    }
    bool syncs = !is_in_memory(fd);
    /* The mode is meant as said, whatever the umask. */
    if (!q_write_all(fd, data, length) || fchmod(fd, mode) != 0 || (syncs && fsync(fd) != 0)) {
        q_set_error_errno(error, errno, "cannot write '%s'", path);
        close(fd);
        unlink(temp);
        return false;
    }
    close(fd);
    if (rename(temp, path) != 0 || (syncs && !fsync_dir(folder))) {
        q_set_error_errno(error, errno, "cannot write '%s'", path);
        unlink(temp);
        return false;
    }
    return true;
}

bool
q_file_write_atomic(const char *path, const void *data, size_t length, mode_t mode, GError **error)
{
    if (!q_system_disk_wait(path, error)) {
        return false;
    }
    for (int tries = 1;; tries++) {
        g_autoptr(GError) failure = NULL;

        if (write_atomic(path, data, length, mode, &failure)) {
            return true;
        }
        if (!g_error_matches(failure, Q_ERROR, Q_ERROR_FULL) || tries == RESERVE_TRIES
            || !q_system_disk_release(path, length)) {
            g_propagate_error(error, g_steal_pointer(&failure));
            return false;
        }
    }
}

void
q_file_forget_attempts(const char *path)
{
    g_autofree char *folder = g_path_get_dirname(path);
    g_autofree char *name = g_path_get_basename(path);
    g_autofree char *prefix = g_strdup_printf(".%s.tmp.", name);
    g_autoptr(GDir) dir = g_dir_open(folder, 0, NULL);
    const char *entry;

    while (dir != NULL && (entry = g_dir_read_name(dir)) != NULL) {
        if (g_str_has_prefix(entry, prefix)) {
            g_autofree char *attempt = g_build_filename(folder, entry, NULL);
            unlink(attempt);
        }
    }
}

/* Files of the kernel and of other programs may have any bytes, and a power failure leaves NULs in
 * a log. No UTF-8 begins with the bytes 0xfe and 0xff, with which UTF-16 does. */
static char *
text_of(const char *path, GString *bytes, GError **error)
{
    size_t length = strlen(bytes->str);

    if ((guchar)bytes->str[0] >= 0xfe) {
        return q_text_decode(path, bytes->str, bytes->len, error);
    }
    for (size_t i = length; i < bytes->len; i++) {
        bytes->str[length] = bytes->str[i];
        length += bytes->str[i] != '\0';
    }
    return g_strdup(q_text_skip_mark(g_string_truncate(bytes, length)->str));
}

char *
q_file_read_utf8(const char *path, size_t max_bytes, GError **error)
{
    size_t size = 0;
    g_autofree char *bytes = q_file_read(path, max_bytes, &size, error);

    return bytes != NULL ? q_text_decode(path, bytes, size, error) : NULL;
}

char *
q_file_read(const char *path, size_t max_bytes, size_t *length, GError **error)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    g_autoptr(GString) text = g_string_new(NULL);
    [[gnu::uninitialized]] char buffer[65536];
    ssize_t got;

    if (fd < 0) {
        q_set_error_errno(error, errno, "cannot read '%s'", path);
        return NULL;
    }
    while ((got = read(fd, buffer, sizeof buffer)) != 0) {
        if (got < 0 && errno == EINTR) {
            continue;
        }
        if (got < 0) {
            q_set_error_errno(error, errno, "cannot read '%s'", path);
            close(fd);
            return NULL;
        }
        g_string_append_len(text, buffer, got);
        if (text->len > max_bytes) {
            q_set_error(error, Q_ERROR_FULL, "'%s' is larger than %zu bytes", path, max_bytes);
            close(fd);
            return NULL;
        }
    }
    close(fd);
    if (length == NULL) {
        return text_of(path, text, error);
    }
    *length = text->len;
    return g_string_free(g_steal_pointer(&text), FALSE);
}

char *
q_file_read_or_empty(const char *path)
{
    enum { MAX_BYTES = 1024 * 1024 };
    char *text = q_file_read(path, MAX_BYTES, NULL, NULL);

    return text != NULL ? text : g_strdup("");
}

GPtrArray *
q_dir_names(const char *path, const char *pattern)
{
    GPtrArray *names = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(GDir) dir = g_dir_open(path, 0, NULL);

    for (const char *name; dir != NULL && (name = g_dir_read_name(dir)) != NULL;) {
        if (fnmatch(pattern, name, 0) == 0) {
            g_ptr_array_add(names, g_strdup(name));
        }
    }
    g_ptr_array_sort(names, q_strcmp_ptr);
    return names;
}

GArray *
q_dir_numbers(const char *path, const char *suffix)
{
    GArray *numbers = g_array_new(FALSE, FALSE, sizeof(uint32_t));
    g_autoptr(GDir) dir = g_dir_open(path, 0, NULL);

    for (const char *name; dir != NULL && (name = g_dir_read_name(dir)) != NULL;) {
        char *end;
        guint64 number = g_ascii_strtoull(name, &end, 10);

        if (g_ascii_isdigit(*name) && strcmp(end, suffix) == 0 && number > 0
            && number <= G_MAXUINT32) {
            g_array_append_vals(numbers, &(uint32_t){ number }, 1);
        }
    }
    return numbers;
}

bool
q_dir_remove(const char *path)
{
    g_autoptr(GPtrArray) names = q_dir_names(path, "*");

    for (guint i = 0; i < names->len; i++) {
        g_autofree char *file = g_build_filename(path, names->pdata[i], NULL);
        unlink(file);
    }
    return rmdir(path) == 0;
}

bool
q_file_make_dir(const char *path, mode_t mode, GError **error)
{
    if (!q_system_disk_wait(path, error)) {
        return false;
    }
    if (g_mkdir_with_parents(path, mode) != 0
        && (errno != ENOSPC || !q_system_disk_release(path, 0)
            || g_mkdir_with_parents(path, mode) != 0)) {
        return q_set_error_errno(error, errno, "cannot create directory '%s'", path);
    }
    return true;
}

struct QFileLock {
    int fd;
};

static QFileLock *
lock_file(const char *path, int how, int wait_ms, GError **error)
{
    int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600); /* who can read it can hold it */
    int64_t deadline = q_clock_mono_ms() + wait_ms;

    if (fd < 0) {
        q_set_error_errno(error, errno, "can't open file '%s'", path);
        return NULL;
    }
    while (flock(fd, how | LOCK_NB) != 0) {
        if (q_clock_mono_ms() >= deadline) {
            q_set_error(error, Q_ERROR_BUSY, "can't lock file '%s' - got timeout", path);
            close(fd);
            return NULL;
        }
        g_usleep(LOCK_POLL_MS * 1000);
    }
    QFileLock *lock = g_new0(QFileLock, 1);
    lock->fd = fd;
    return lock;
}

QFileLock *
q_file_lock(const char *path, int wait_ms, GError **error)
{
    return lock_file(path, LOCK_EX, wait_ms, error);
}

QFileLock *
q_file_lock_shared(const char *path, int wait_ms, GError **error)
{
    return lock_file(path, LOCK_SH, wait_ms, error);
}

void
q_file_unlock(QFileLock *lock)
{
    if (lock != NULL) {
        close(lock->fd);
        g_free(lock);
    }
}
