#include "storage/files/openers.h"
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "storage/files/open_volume.h"
#include "sys/file.h"
#include "sys/process.h"

#define BLOCK_DEVICES_DIR "/sys/block"

constexpr int LSBLK_MS = 10000;

/* QEMU locks one byte from 100 on for each permission that it has. */
constexpr off_t READER_BYTE = 100;
constexpr off_t WRITER_BYTE = 101;

/* Linux refuses a read lease on a file that is open for writing, also by a loop device. */
bool
image_is_open_for_writing(const char *path)
{
    int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);

    if (fd < 0) {
        return false;
    }
    /* An open() by another process signals the lease's holder. SIGURG is ignored. A network file
     * system grants a lease only with the server's consent. */
    bool is_open = !q_path_is_on_network(path) && fcntl(fd, F_SETSIG, SIGURG) == 0
                   && fcntl(fd, F_SETLEASE, F_RDLCK) != 0 && errno == EAGAIN;
    fcntl(fd, F_SETLEASE, F_UNLCK);
    close(fd);
    return is_open;
}

bool
image_is_mounted(const char *path)
{
    const char *argv[] = { "lsblk", "--noheadings", "--output", "MOUNTPOINT", path, nullptr };
    g_autofree char *mounts = nullptr;

    return q_run_ok(argv, &(QRunOptions){ .timeout_ms = LSBLK_MS }, &mounts, nullptr)
           && *g_strstrip(mounts) != '\0';
}

static bool
has_attribute(const char *device, const char *name, const char *value)
{
    g_autofree char *path = g_build_filename(BLOCK_DEVICES_DIR, device, name, nullptr);
    g_autofree char *text = q_file_read_or_empty(path);

    return strcmp(g_strchomp(text), value) == 0;
}

/* A loop device has no process. Names are compared, because a stat() of another file could hang. */
char *
image_find_loop_device(const char *path, Openers openers)
{
    g_autofree char *image = realpath(path, nullptr);
    g_autoptr(GPtrArray) loops = q_dir_names(BLOCK_DEVICES_DIR, "loop*");

    for (guint i = 0; image != nullptr && i < loops->len; i++) {
        const char *name = loops->pdata[i];

        if (has_attribute(name, "loop/backing_file", image)
            && (openers == OPENERS_ALL || has_attribute(name, "ro", "0"))) {
            return g_strdup_printf("/dev/%s", name);
        }
    }
    return nullptr;
}

/* The mode of a descriptor's link shows how it was opened. With O_PATH it has neither bit. */
static bool
has_descriptor(uint32_t pid, const char *image, Openers openers)
{
    g_autofree char *directory = g_strdup_printf("/proc/%u/fd", pid);
    g_autoptr(GPtrArray) fds = q_dir_names(directory, "*");
    mode_t modes = openers == OPENERS_ALL ? S_IRUSR | S_IWUSR : S_IWUSR;

    for (guint i = 0; i < fds->len; i++) {
        g_autofree char *link = g_build_filename(directory, fds->pdata[i], nullptr);
        g_autofree char *target = g_file_read_link(link, nullptr);
        struct stat status;

        if (g_strcmp0(target, image) == 0 && lstat(link, &status) == 0
            && (status.st_mode & modes) != 0) {
            return true;
        }
    }
    return false;
}

static char *
find_process(const char *path, Openers openers)
{
    g_autofree char *image = realpath(path, nullptr);
    g_autoptr(GArray) pids = q_dir_numbers("/proc", "");

    for (guint i = 0; image != nullptr && i < pids->len; i++) {
        uint32_t pid = g_array_index(pids, uint32_t, i);

        if (pid != (uint32_t)getpid() && has_descriptor(pid, image, openers)) {
            g_autofree char *file = g_strdup_printf("/proc/%u/comm", pid);
            g_autofree char *program = q_file_read_or_empty(file);
            g_autofree char *printable = g_strescape(g_strchomp(program), nullptr);

            return g_strdup_printf("%s (process %u)", printable, pid);
        }
    }
    return nullptr;
}

static bool
has_qemu_lock(const char *path, Openers openers)
{
    off_t first = openers == OPENERS_ALL ? READER_BYTE : WRITER_BYTE;
    struct flock lock = {
        .l_type = F_WRLCK, .l_whence = SEEK_SET, .l_start = first, .l_len = WRITER_BYTE - first + 1
    };
    int fd = storage_open_volume(path, O_RDONLY | O_NONBLOCK, nullptr);

    if (fd < 0) {
        return false;
    }
    /* A lock on the whole file says nothing about how it is open. */
    bool is_locked = fcntl(fd, F_OFD_GETLK, &lock) == 0 && lock.l_type != F_UNLCK
                     && (openers == OPENERS_ALL || lock.l_start >= READER_BYTE);
    close(fd);
    return is_locked;
}

/* Spares the run of lsblk for most devices. */
static bool
is_held_by_kernel(const char *device)
{
    int fd = open(device, O_RDONLY | O_EXCL | O_NONBLOCK | O_CLOEXEC);

    if (fd < 0) {
        return errno == EBUSY;
    }
    close(fd);
    return false;
}

char *
image_find_opener(const char *path, Openers openers)
{
    struct stat image;

    if (path[0] != '/' || stat(path, &image) != 0
        || !(S_ISREG(image.st_mode) || S_ISBLK(image.st_mode))) {
        return nullptr;
    }
    char *process = find_process(path, openers);
    if (process != nullptr) {
        return process;
    }
    g_autofree char *loop = image_find_loop_device(path, openers);
    if (loop != nullptr) {
        return g_strdup_printf("the loop device %s", loop);
    }
    if (S_ISBLK(image.st_mode) && is_held_by_kernel(path) && image_is_mounted(path)) {
        return g_strdup("a mounted file system");
    }
    return has_qemu_lock(path, openers)
                   || (S_ISREG(image.st_mode) && image_is_open_for_writing(path))
               ? g_strdup("a process on another host or in a container")
               : nullptr;
}
