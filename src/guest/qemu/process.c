#include "guest/qemu/process.h"
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/syscall.h>
#include <unistd.h>
#include "base/numbers.h"
#include "guest/confine/confinement.h"
#include "guest/core/schema.h"
#include "guest/qemu/kill_mark.h"
#include "storage/node/disk_fault_record.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/kernel_files.h"
#include "sys/paths.h"
#include "sys/process.h"

#define PROC_MAX (1 << 20)

char *
guest_pid_path(uint32_t vmid)
{
    return g_strdup_printf(Q_GUEST_RUN_DIR "/%u.pid", vmid);
}

/* Whether the command line of @pid holds "-pidfile PATH": nobody but this guest's QEMU does.
 * Reading it waits for the lock on the process's memory map, which a stuck QEMU may never release;
 * so the pid file's lock decides where there is one. */
static bool
is_qemu_of(pid_t pid, const char *pid_path)
{
    pid_t holder = q_file_lock_holder(pid_path); /* QEMU holds that lock until it exits */

    if (holder != 0) {
        return holder == pid;
    }
    g_autofree char *path = g_strdup_printf("/proc/%d/cmdline", pid);
    gsize length = 0;
    g_autofree char *words = q_file_read(path, PROC_MAX, &length, NULL);
    bool after_option = false;

    for (const char *word = words; word != NULL && word < words + length;
         word += strlen(word) + 1) {
        if (after_option && strcmp(word, pid_path) == 0) {
            return true;
        }
        after_option = strcmp(word, "-pidfile") == 0;
    }
    return false;
}

static bool
fill(pid_t pid, const char *pid_path, GuestProcess *process)
{
    uint64_t ticks = q_process_start_ticks(pid);

    if (ticks == 0 || !q_process_alive(pid, ticks) || !is_qemu_of(pid, pid_path)) {
        return false;
    }
    if (process != NULL) {
        process->pid = pid;
        process->start_ticks = ticks;
        process->uptime_s =
            (q_clock_boot_ms() - (int64_t)(ticks * 1000 / sysconf(_SC_CLK_TCK))) / 1000;
    }
    return true;
}

bool
guest_process(uint32_t vmid, GuestProcess *process)
{
    g_autofree char *path = guest_pid_path(vmid);
    g_autofree char *text = q_file_read(path, 64, NULL, NULL);
    guint64 pid;

    if (process != NULL) {
        *process = (GuestProcess){ 0 };
    }
    if (text != NULL && g_ascii_string_to_unsigned(g_strstrip(text), 10, 1, G_MAXINT, &pid, NULL)
        && fill(pid, path, process)) {
        return true;
    }
    /* The file may be lost or not yet written: the gate knows its processes. */
    g_autoptr(GArray) pids = gate_pids(vmid);
    for (guint i = 0; i < pids->len; i++) {
        if (fill(g_array_index(pids, pid_t, i), path, process)) {
            return true;
        }
    }
    return false;
}

bool
guest_running(uint32_t vmid)
{
    return guest_process(vmid, NULL);
}

GArray *
guest_list_running(void)
{
    GArray *vmids = q_dir_numbers(Q_GUEST_RUN_DIR, ".pid");
    g_autoptr(GPtrArray) gates = gate_list(NULL);

    for (guint i = 0; gates != NULL && i < gates->len; i++) {
        g_array_append_val(vmids, ((const Gate *)gates->pdata[i])->vmid);
    }
    g_array_sort(vmids, q_compare_u32);
    for (guint i = vmids->len; i-- > 0;) {
        uint32_t vmid = g_array_index(vmids, uint32_t, i);

        if ((i > 0 && g_array_index(vmids, uint32_t, i - 1) == vmid) || !guest_running(vmid)) {
            g_array_remove_index(vmids, i);
        }
    }
    return vmids;
}

char *
guest_process_start_id(pid_t pid)
{
    g_autofree char *path = g_strdup_printf("/proc/%d/environ", pid);
    gsize length = 0;
    g_autofree char *words = q_file_read(path, PROC_MAX, &length, NULL);

    for (const char *word = words; word != NULL && word < words + length;
         word += strlen(word) + 1) {
        if (g_str_has_prefix(word, GUEST_START_ENV "=")) {
            return g_strdup(word + strlen(GUEST_START_ENV "="));
        }
    }
    return NULL;
}

/* ------------------------------------------------------------------ ending one process */

bool
guest_process_wait(const GuestProcess *process, int wait_ms)
{
    int fd = syscall(SYS_pidfd_open, process->pid, 0);
    int64_t deadline_ms = q_clock_mono_ms() + wait_ms;
    bool gone = false;

    while (fd >= 0 && !gone) {
        struct pollfd poll_fd = { .fd = fd, .events = POLLIN };
        int64_t left_ms = deadline_ms - q_clock_mono_ms();

        /* The pid may have become another's before we opened it: the ticks tell. */
        gone = !q_process_alive(process->pid, process->start_ticks);
        if (gone || left_ms <= 0) {
            break;
        }
        gone = poll(&poll_fd, 1, left_ms) > 0;
    }
    if (fd >= 0) {
        close(fd);
    }
    return gone || !q_process_alive(process->pid, process->start_ticks);
}

void
guest_process_signal(const GuestProcess *process, int number)
{
    int fd = syscall(SYS_pidfd_open, process->pid, 0);

    /* Through the descriptor, after the ticks were right: never to another process of that pid. */
    if (fd >= 0 && q_process_alive(process->pid, process->start_ticks)) {
        guest_kill_mark(process->pid);
        syscall(SYS_pidfd_send_signal, fd, number, NULL, 0);
    }
    if (fd >= 0) {
        close(fd);
    }
}

static void
remove_tpm_files(uint32_t vmid)
{
    g_autofree char *path = g_strdup_printf(Q_GUEST_RUN_DIR "/%u.tpmstate", vmid);
    g_autofree char *socket = g_strdup_printf(Q_GUEST_RUN_DIR "/%u.qmp-tpm", vmid);

    umount2(path, MNT_DETACH | UMOUNT_NOFOLLOW); /* a killed daemon leaves its mount */
    unlink(path);
    unlink(socket);
}

void
guest_remove_run_files(uint32_t vmid)
{
    static const char *const kinds[] = {
        "pid",       "qmp",     "qmp-own",  "qmp-events", "qmp-urgent", "qmp-fence", "memory",
        "qga",       "vnc",     "serial0",  "serial1",    "serial2",    "serial3",   "swtpm",
        "swtpm.pid", "efivars", "host-cpu", "channels",   "fdsets",
    };

    for (size_t i = 0; i < G_N_ELEMENTS(kinds); i++) {
        g_autofree char *path = g_strdup_printf(Q_GUEST_RUN_DIR "/%u.%s", vmid, kinds[i]);
        unlink(path);
    }
    disk_fault_record_end_run(vmid);
    remove_tpm_files(vmid);
    confinement_remove(vmid);
    for (int n = 0; n < guest_key_find("virtiofs0", NULL)->count; n++) {
        g_autofree char *path = g_strdup_printf(Q_GUEST_RUN_DIR "/%u.virtiofs%d", vmid, n);
        unlink(path);
    }
}
