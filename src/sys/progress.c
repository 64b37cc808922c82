#include "sys/progress.h"
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include "sys/clock.h"
#include "sys/file.h"

enum { STEP_BYTES = 256 * 1024, STEP_WAKEUPS = 32, IO_MAX_BYTES = 4096, STATUS_MAX_BYTES = 65536 };

QProgress
q_progress_start(int limit_ms)
{
    return (QProgress){ .limit_ms = limit_ms, .changed_ms = q_clock_mono_ms() };
}

bool
q_progress_is_stalled(QProgress *progress, uint64_t count)
{
    int64_t now_ms = q_clock_mono_ms();

    if (count != progress->count) {
        progress->count = count;
        progress->changed_ms = now_ms;
    }
    return now_ms - progress->changed_ms >= progress->limit_ms;
}

/* Source: proc_pid_io(5). The first two miss asynchronous I/O, the others sockets and FUSE. */
uint64_t
q_progress_of_process(pid_t pid)
{
    static const char *const names[] = { "rchar:", "wchar:", "\nread_bytes:", "\nwrite_bytes:" };
    g_autofree char *path = g_strdup_printf("/proc/%d/io", (int)pid);
    g_autofree char *text = q_file_read(path, IO_MAX_BYTES, NULL, NULL);
    uint64_t bytes = 0;

    for (size_t i = 0; text != NULL && i < G_N_ELEMENTS(names); i++) {
        const char *line = strstr(text, names[i]);

        bytes += line != NULL ? g_ascii_strtoull(line + strlen(names[i]), NULL, 10) : 0;
    }
    return bytes / STEP_BYTES;
}

/* Completed reads, writes and discards. Source: the kernel's Documentation/block/stat.rst. */
static uint64_t
requests_of_device(dev_t device)
{
    enum { READS = 0, WRITES = 4, DISCARDS = 11 };
    g_autofree char *path =
        g_strdup_printf("/sys/dev/block/%u:%u/stat", major(device), minor(device));
    g_autofree char *text = q_file_read(path, IO_MAX_BYTES, NULL, NULL);
    char *rest = text;
    uint64_t requests = 0;

    for (int field = 0; text != NULL && field <= DISCARDS; field++) {
        uint64_t value = g_ascii_strtoull(rest, &rest, 10);

        requests += field == READS || field == WRITES || field == DISCARDS ? value : 0;
    }
    return requests;
}

/* Only files in /dev are examined: stat() of another could block like the process itself. */
static uint64_t
requests_of_open_devices(pid_t pid)
{
    g_autofree char *directory = g_strdup_printf("/proc/%d/fd", (int)pid);
    g_autoptr(GDir) fds = g_dir_open(directory, 0, NULL);
    uint64_t requests = 0;

    for (const char *fd; fds != NULL && (fd = g_dir_read_name(fds)) != NULL;) {
        g_autofree char *link = g_build_filename(directory, fd, NULL);
        g_autofree char *path = g_file_read_link(link, NULL);
        struct stat file;

        if (path != NULL && g_str_has_prefix(path, "/dev/") && stat(path, &file) == 0
            && S_ISBLK(file.st_mode)) {
            requests += requests_of_device(file.st_rdev);
        }
    }
    return requests;
}

uint64_t
q_progress_in_kernel(pid_t pid)
{
    static const char name[] = "\nvoluntary_ctxt_switches:";
    g_autofree char *path = g_strdup_printf("/proc/%d/status", (int)pid);
    g_autofree char *text = q_file_read(path, STATUS_MAX_BYTES, NULL, NULL);
    const char *line = text != NULL ? strstr(text, name) : NULL;

    if (line == NULL || strstr(text, "\nState:\tD") == NULL) {
        return 0;
    }
    return (g_ascii_strtoull(line + strlen(name), NULL, 10) / STEP_WAKEUPS)
           + requests_of_open_devices(pid);
}
