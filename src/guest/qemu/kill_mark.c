#include "guest/qemu/kill_mark.h"
#include <inttypes.h>
#include <stdio.h>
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

/* ------------------------------------------------------------------ starts */

/* A mark is a symbolic link named after the PID. Its target has the VM ID, the start ticks of the
 * process, and the time of the mark on CLOCK_BOOTTIME in ms. */
#define START_DIR Q_RUN_DIR "/started"

/* Older marks are from a time without an LRM, and may have outlived the marks of their kills. */
enum { START_KEPT_MS = 5 * 60 * 1000 };

static char *
start_mark_path(pid_t pid)
{
    return g_strdup_printf(START_DIR "/%d", (int)pid);
}

void
guest_start_mark(uint32_t vmid)
{
    GuestProcess process;

    if (!guest_process(vmid, &process)) {
        return;
    }
    g_autofree char *path = start_mark_path(process.pid);
    g_autofree char *target =
        g_strdup_printf("%u %" PRIu64 " %" PRId64, vmid, process.start_ticks, q_clock_boot_ms());

    mkdir(START_DIR, 0700);
    unlink(path);
    (void)!symlink(target, path); /* without it, an early crash is not reported */
    guest_end_unmark(vmid);
}

void
guest_start_unmark(uint32_t vmid)
{
    GuestProcess process;

    guest_end_request(vmid);
    if (guest_process(vmid, &process)) {
        guest_kill_mark(process.pid); /* the LRM may have taken the other mark already */
        guest_start_mark_take(&process);
    }
}

GArray *
guest_start_marks(void)
{
    g_autoptr(GArray) pids = q_dir_numbers(START_DIR, "");
    GArray *marks = g_array_new(FALSE, FALSE, sizeof(GuestStartMark));

    for (guint i = 0; i < pids->len; i++) {
        GuestStartMark mark = { .process.pid = (pid_t)g_array_index(pids, uint32_t, i) };
        g_autofree char *path = start_mark_path(mark.process.pid);
        g_autofree char *target = g_file_read_link(path, NULL);
        g_auto(GStrv) words = g_strsplit(target != NULL ? target : "", " ", -1);

        if (g_strv_length(words) < 3
            || q_clock_boot_ms() - g_ascii_strtoll(words[2], NULL, 10) > START_KEPT_MS) {
            unlink(path);
            continue;
        }
        mark.vmid = (uint32_t)g_ascii_strtoull(words[0], NULL, 10);
        mark.process.start_ticks = g_ascii_strtoull(words[1], NULL, 10);
        g_array_append_val(marks, mark);
    }
    return marks;
}

bool
guest_start_mark_take(const GuestProcess *process)
{
    g_autofree char *path = start_mark_path(process->pid);

    return unlink(path) == 0;
}

/* ------------------------------------------------------------------ ends */

/* A mark is a symbolic link named after the VM ID. */
#define END_DIR Q_RUN_DIR "/ended"
#define END_REQUESTED "requested"

static char *
end_mark_path(uint32_t vmid)
{
    mkdir(END_DIR, 0700);
    return g_strdup_printf(END_DIR "/%u", vmid);
}

void
guest_end_unmark(uint32_t vmid)
{
    g_autofree char *path = end_mark_path(vmid);

    unlink(path);
}

void
guest_end_request(uint32_t vmid)
{
    g_autofree char *path = end_mark_path(vmid);
    g_autofree char *next = g_strdup_printf("%s.%d", path, (int)gettid());

    /* A reader must find no gap. Without the mark, the stop is reported as a crash. */
    (void)!symlink(END_REQUESTED, next);
    rename(next, path);
}

GuestEnd
guest_end_notice(uint32_t vmid)
{
    g_autofree char *path = end_mark_path(vmid);
    g_autofree char *mark =
        symlink("crashed", path) != 0 ? g_file_read_link(path, nullptr) : nullptr;

    return mark == nullptr                    ? GUEST_END_UNNOTICED
           : g_str_equal(mark, END_REQUESTED) ? GUEST_END_REQUESTED
                                              : GUEST_END_CRASHED;
}
