#include "sys/progress.h"
#include <string.h>
#include "sys/clock.h"
#include "sys/file.h"

enum { STEP_BYTES = 256 * 1024, IO_MAX_BYTES = 4096 };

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
