#include "guest/node/crash.h"
#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/wait.h>
#include <syslog.h>
#include <unistd.h>
#include "guest/config/down.h"
#include "notify/notify.h"
#include "sys/file.h"
#include "sys/log.h"
#include "sys/paths.h"
#include "sys/process.h"

enum { OUTPUT_BYTES = 300, STAT_FIELD_START = 22, STAT_FIELD_EXIT = 52, STAT_FIELD_STATE = 3 };

/* PIDFD_GET_INFO of linux/pidfd.h, which has the exit status since Linux 6.15. */
typedef struct {
    uint64_t mask, cgroup;
    uint32_t ids[11];
    int32_t exit_code;
} PidInfo;
#define PID_GET_INFO _IOWR(0xFF, 11, PidInfo)
#define PID_INFO_EXIT 8U

int64_t
guest_oom_kills(void)
{
    g_autofree char *text = q_file_read_or_empty("/proc/vmstat");
    const char *line = strstr(text, "\noom_kill ");

    return line != NULL ? g_ascii_strtoll(line + strlen("\noom_kill "), NULL, 10) : 0;
}

int
guest_crash_status(const GuestProcess *process, int pid_fd)
{
    g_autofree char *path = g_strdup_printf("/proc/%d/stat", (int)process->pid);
    g_autofree char *text = q_file_read_or_empty(path);
    const char *name_end = strrchr(text, ')');
    g_auto(GStrv) fields = g_strsplit(name_end != NULL ? name_end + 2 : "", " ", -1);
    PidInfo info = { .mask = PID_INFO_EXIT };

    if (g_strv_length(fields) > STAT_FIELD_EXIT - STAT_FIELD_STATE
        && g_ascii_strtoull(fields[STAT_FIELD_START - STAT_FIELD_STATE], NULL, 10)
               == process->start_ticks) {
        return (int)g_ascii_strtoll(fields[STAT_FIELD_EXIT - STAT_FIELD_STATE], NULL, 10);
    }
    return ioctl(pid_fd, PID_GET_INFO, &info) == 0 && (info.mask & PID_INFO_EXIT) != 0
               ? info.exit_code
               : -1;
}

char *
guest_crash_output(uint32_t vmid)
{
    g_autofree char *path = g_strdup_printf(Q_GUEST_RUN_DIR "/%u.log", vmid);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    char tail[OUTPUT_BYTES + 1] = "";

    if (fd < 0) {
        return NULL;
    }
    ssize_t got = pread(fd, tail, OUTPUT_BYTES, MAX(lseek(fd, 0, SEEK_END) - OUTPUT_BYTES, 0));
    close(fd);
    const char *newline = strrchr(g_strchomp(tail), '\n');
    return got > 0 && tail[0] != '\0' ? g_utf8_make_valid(newline != NULL ? newline + 1 : tail, -1)
                                      : NULL;
}

char *
guest_crash_cause(int status, bool oom, const char *output)
{
    bool killed = status >= 0 && WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL;
    GString *text = g_string_new(NULL);

    if (oom && (status < 0 || killed)) {
        g_string_append(text, "the node ran out of memory, and the OOM killer killed it");
    } else if (status < 0) {
        g_string_append(text, "it crashed or was killed");
    } else if (WIFSIGNALED(status)) {
        g_string_append_printf(text, "it was killed by signal %d (%s)", WTERMSIG(status),
                               g_strsignal(WTERMSIG(status)));
    } else {
        g_string_append_printf(text, "it exited with status %d", WEXITSTATUS(status));
    }
    if (output != NULL && !killed && !oom) {
        g_string_append_printf(text, "; its last output: %s", output);
    }
    return g_string_free(text, FALSE);
}

static gpointer
submit(gpointer data)
{
    NotifyEvent *event = data;
    g_autoptr(CfsClient) cfs = cfs_client_connect("quorate-lrmd", NULL);

    if (cfs != NULL && notify_event_field(event, "silent") == nullptr) {
        cfs_log(cfs, LOG_ERR, "qemu", "root@pam", event->title);
    }
    guest_down_submit(cfs, event);
    return NULL;
}

static void
submit_in_thread(NotifyEvent *event, bool notifies)
{
    notify_event_set_field(event, "silent", notifies ? nullptr : "1");
    notify_stamp(event);
    g_thread_unref(g_thread_new("crash-report", submit, event));
}

void
guest_crash_report(uint32_t vmid, const char *cause, bool notifies)
{
    submit_in_thread(guest_down_crash_event(vmid, cause), notifies);
}

void
guest_host_shutdown_report(bool reboots)
{
    g_autofree char *node = q_node_name();
    g_autofree char *title =
        g_strdup_printf("%s begins an orderly %s", node, reboots ? "reboot" : "shutdown");
    NotifyEvent *event = notify_event_new("node-shutdown", node, NOTIFY_INFO, title, "");
    g_autoptr(GArray) vmids = guest_list_running();
    g_autoptr(GString) vms = g_string_new(nullptr);

    for (guint i = 0; i < vmids->len; i++) {
        g_string_append_printf(vms, "%s%u", i > 0 ? "," : "", g_array_index(vmids, uint32_t, i));
    }
    notify_event_set_field(event, "action", reboots ? "reboot" : "shutdown");
    notify_event_set_field(event, "vms", vms->len > 0 ? vms->str : nullptr);
    submit_in_thread(event, false);
}
