#include "guest/qemu/kill_mark.h"
#include <sys/stat.h>
#include <unistd.h>
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/paths.h"

/* A mark is a symbolic link named after the PID, whose target is CLOCK_BOOTTIME in ms. */
#define MARK_DIR Q_RUN_DIR "/killed"

enum { KEPT_MS = 10 * 60 * 1000 };

void
guest_kill_mark(pid_t pid)
{
    g_autofree char *path = g_strdup_printf(MARK_DIR "/%d", (int)pid);
    g_autofree char *now = g_strdup_printf("%" G_GINT64_FORMAT, q_clock_boot_ms());

    mkdir(MARK_DIR, 0700);
    unlink(path);
    (void)!symlink(now, path); /* without it, the kill is reported as a crash */
}

bool
guest_kill_is_marked(const GuestProcess *process)
{
    g_autoptr(GArray) pids = q_dir_numbers(MARK_DIR, "");
    int64_t started_ms = (int64_t)process->start_ticks * 1000 / sysconf(_SC_CLK_TCK);
    bool marked = false;

    for (guint i = 0; i < pids->len; i++) {
        pid_t pid = (pid_t)g_array_index(pids, uint32_t, i);
        g_autofree char *path = g_strdup_printf(MARK_DIR "/%d", (int)pid);
        g_autofree char *target = g_file_read_link(path, NULL);
        int64_t marked_ms = target != NULL ? g_ascii_strtoll(target, NULL, 10) : 0;

        marked = marked || (pid == process->pid && marked_ms >= started_ms);
        if (pid == process->pid || q_clock_boot_ms() - marked_ms > KEPT_MS) {
            unlink(path);
        }
    }
    return marked;
}
