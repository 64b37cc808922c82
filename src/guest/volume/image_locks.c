#include "guest/power/image_readers.h"
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include "sys/file.h"
#include "sys/process.h"
#include "sys/wait.h"

enum {
    NO_WRITERS_BYTE = 201, /* QEMU locks this byte of an image to exclude writers */
    INFO_MAX_BYTES = 65536,
    EXIT_WAIT_MS = 2000,
    POLL_MS = 20,
};

/* A line of fdinfo ends with the locked range: "lock: 1: OFDLCK ADVISORY READ -1 fd:00:7 201 201"
 */
static bool
excludes_writers(const char *line)
{
    g_auto(GStrv) words = g_strsplit(line, " ", -1);
    guint count = g_strv_length(words);

    return g_str_has_prefix(line, "lock:") && count > 2
           && g_ascii_strtoull(words[count - 2], NULL, 10) <= NO_WRITERS_BYTE
           && g_ascii_strtoull(words[count - 1], NULL, 10) >= NO_WRITERS_BYTE;
}

static bool
is_exclusive_reader(uint32_t pid, uint32_t fd)
{
    g_autofree char *path = g_strdup_printf("/proc/%u/fdinfo/%u", pid, fd);
    g_autofree char *text = q_file_read(path, INFO_MAX_BYTES, NULL, NULL);
    g_auto(GStrv) lines = g_strsplit(text != NULL ? text : "", "\n", -1);
    bool only_reads = false, locks = false;

    for (char **line = lines; *line != NULL; line++) {
        if (g_str_has_prefix(*line, "flags:")) {
            uint64_t flags = g_ascii_strtoull(*line + strlen("flags:"), NULL, 8);

            only_reads = (flags & O_ACCMODE) == O_RDONLY;
        }
        locks = locks || excludes_writers(*line);
    }
    return only_reads && locks;
}

static bool
reads_image(uint32_t pid, const char *path)
{
    g_autofree char *real = realpath(path, NULL);
    g_autofree char *directory = g_strdup_printf("/proc/%u/fd", pid);
    g_autoptr(GArray) fds = q_dir_numbers(directory, "");

    for (guint i = 0; real != NULL && i < fds->len; i++) {
        uint32_t fd = g_array_index(fds, uint32_t, i);
        g_autofree char *link = g_strdup_printf("%s/%u", directory, fd);
        g_autofree char *target = g_file_read_link(link, NULL);

        if (g_strcmp0(target, real) == 0 && is_exclusive_reader(pid, fd)) {
            return true;
        }
    }
    return false;
}

static bool
is_qemu_img(uint32_t pid)
{
    g_autofree char *path = g_strdup_printf("/proc/%u/comm", pid);
    g_autofree char *name = q_file_read(path, INFO_MAX_BYTES, NULL, NULL);

    return g_strcmp0(name, "qemu-img\n") == 0;
}

static void
terminate(pid_t pid)
{
    uint64_t start_ticks = q_process_start_ticks(pid);
    QWait wait = q_wait_begin(EXIT_WAIT_MS, POLL_MS);

    kill(pid, SIGKILL); /* it may be stopped, and has nothing to save */
    while (q_process_alive(pid, start_ticks) && q_wait_pause(&wait, NULL)) {
    }
}

GPtrArray *
image_readers_end(const GPtrArray *paths)
{
    g_autoptr(GArray) pids = paths->len > 0 ? q_dir_numbers("/proc", "") : NULL;
    GPtrArray *freed = g_ptr_array_new_with_free_func(g_free);

    for (guint i = 0; pids != NULL && i < pids->len; i++) {
        uint32_t pid = g_array_index(pids, uint32_t, i);

        for (guint k = 0; k < paths->len && is_qemu_img(pid); k++) {
            if (reads_image(pid, paths->pdata[k])) {
                terminate((pid_t)pid);
                g_ptr_array_add(freed, g_strdup(paths->pdata[k]));
            }
        }
    }
    return freed;
}
