/*
 * The test bed's agent inside each host. It runs commands for `testbed exec`, and reports the QEMU
 * processes of VMs on the second serial port for `testbed history`.
 *
 * A client sends a 32-bit length, the NUL-terminated arguments, and then standard input. It
 * receives frames: a type ('1' output, '2' error output, 'x' exit status), a 32-bit length, data.
 */
#include <arpa/inet.h>
#include <dirent.h>
#include <err.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

enum { PORT = 7077, BUFFER_BYTES = 65536, HEADER_BYTES = 5, VMS_MAX = 256, SCAN_US = 100000 };

static void
send_frame(int client, char type, const char *data, uint32_t length)
{
    char header[HEADER_BYTES] = { type };

    memcpy(header + 1, &length, sizeof length);
    send(client, header, sizeof header, MSG_NOSIGNAL | MSG_MORE);
    send(client, data, length, MSG_NOSIGNAL);
}

static char **
receive_arguments(int client)
{
    uint32_t length;

    if (recv(client, &length, sizeof length, MSG_WAITALL) != sizeof length || length == 0) {
        exit(1);
    }
    char *text = calloc((size_t)length + 1, 1);
    char **argv = calloc((size_t)length + 1, sizeof *argv);
    if (text == NULL || argv == NULL || recv(client, text, length, MSG_WAITALL) != length) {
        exit(1);
    }
    for (size_t count = 0, at = 0; at < length; at += strlen(text + at) + 1) {
        argv[count++] = text + at;
    }
    return argv;
}

/* Returns when the command has exited, even if a daemon that it started keeps the pipes open. */
static void
relay_output(int client, int out, int errors, pid_t command)
{
    struct pollfd fds[] = { { .fd = out, .events = POLLIN },
                            { .fd = errors, .events = POLLIN },
                            { .fd = (int)syscall(SYS_pidfd_open, command, 0), .events = POLLIN } };
    static char buffer[BUFFER_BYTES];

    while (poll(fds, 3, -1) > 0) {
        for (int i = 0; i < 2; i++) {
            ssize_t got = fds[i].revents != 0 ? read(fds[i].fd, buffer, sizeof buffer) : -1;

            if (got > 0) {
                send_frame(client, (char)('1' + i), buffer, got);
            } else if (got == 0) {
                fds[i].fd = -1;
            }
        }
        if (fds[2].revents != 0 && fds[0].revents == 0 && fds[1].revents == 0) {
            return;
        }
    }
}

static void
serve(int client)
{
    char **argv = receive_arguments(client);
    int out[2], errors[2], status = 0;

    signal(SIGCHLD, SIG_DFL);
    setsockopt(client, IPPROTO_TCP, TCP_NODELAY, &(int){ 1 }, sizeof(int));
    if (pipe2(out, O_CLOEXEC) < 0 || pipe2(errors, O_CLOEXEC) < 0) {
        err(1, "pipe");
    }
    pid_t command = fork();
    if (command < 0) {
        err(1, "fork");
    }
    if (command == 0) {
        setsid();
        dup2(client, STDIN_FILENO);
        dup2(out[1], STDOUT_FILENO);
        dup2(errors[1], STDERR_FILENO);
        execvp(argv[0], argv);
        err(127, "%s", argv[0]);
    }
    close(out[1]);
    close(errors[1]);
    relay_output(client, out[0], errors[0], command);
    waitpid(command, &status, 0);
    char code = (char)(WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status));
    send_frame(client, 'x', &code, 1);
    /* Closing with unread input would reset the connection before the client has the status. */
    for (char rest[BUFSIZ]; read(client, rest, sizeof rest) > 0;) {
    }
    exit(0);
}

/* ------------------------------------------------------------------ watching VMs */

static size_t
read_file(const char *path, char *buffer, size_t size)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t got = fd >= 0 ? read(fd, buffer, size - 1) : 0;

    if (fd >= 0) {
        close(fd);
    }
    buffer[got > 0 ? got : 0] = '\0';
    return got > 0 ? got : 0;
}

static bool
is_qemu(int pid)
{
    char path[64], program[256] = "";

    snprintf(path, sizeof path, "/proc/%d/exe", pid);
    return readlink(path, program, sizeof program - 1) > 0 && strstr(program, "/qemu-system-");
}

/* Reports "start PID VMID started|incoming", and "emulated VMID" for a VM without KVM. Returns
 * false if @pid is not the process of a VM. */
static bool
report_start(int port, int pid)
{
    static char line[BUFFER_BYTES];
    const char *vmid = NULL, *how = "started";
    bool has_kvm = false;
    char path[64];

    snprintf(path, sizeof path, "/proc/%d/cmdline", pid);
    size_t length = read_file(path, line, sizeof line);
    for (const char *word = line; word < line + length; word += strlen(word) + 1) {
        if (strcmp(word, "-incoming") == 0) {
            how = "incoming";
        } else if (strcmp(word, "-pidfile") == 0) {
            vmid = strrchr(word + sizeof "-pidfile", '/');
        } else if (strcmp(word, "-accel") == 0) {
            has_kvm = strncmp(word + sizeof "-accel", "kvm", strlen("kvm")) == 0;
        }
    }
    if (vmid != NULL && !has_kvm) {
        dprintf(port, "emulated %ld\n", strtol(vmid + 1, NULL, 10));
    }
    return vmid != NULL && dprintf(port, "start %d %ld %s\n", pid, strtol(vmid + 1, NULL, 10), how);
}

static int
find_new_vms(int port, int *pids, int count)
{
    DIR *proc = opendir("/proc");

    for (struct dirent *entry; proc != NULL && count < VMS_MAX && (entry = readdir(proc));) {
        int pid = (int)strtol(entry->d_name, NULL, 10), known = 0;

        while (known < count && pids[known] != pid) {
            known++;
        }
        if (pid > 0 && known == count && is_qemu(pid) && report_start(port, pid)) {
            pids[count++] = pid;
        }
    }
    if (proc != NULL) {
        closedir(proc);
    }
    return count;
}

/* Whether the cgroup of @pid, or one above it, is frozen. */
static bool
is_frozen(int pid)
{
    char path[512], cgroup[256], value[8];

    snprintf(path, sizeof path, "/proc/%d/cgroup", pid);
    read_file(path, cgroup, sizeof cgroup);
    cgroup[strcspn(cgroup, "\n")] = '\0';
    for (char *end; (end = strrchr(cgroup, '/')) != NULL; *end = '\0') {
        snprintf(path, sizeof path, "/sys/fs/cgroup%s/cgroup.freeze", strchr(cgroup, '/'));
        if (read_file(path, value, sizeof value) > 0 && value[0] == '1') {
            return true;
        }
    }
    return false;
}

/* Reports "frozen PID" and "thawed PID". A thaw needs two scans: the VM may be changing cgroups. */
static void
report_freeze(int port, int pid, int *frozen_scans)
{
    if (is_frozen(pid)) {
        if (*frozen_scans == 0) {
            dprintf(port, "frozen %d\n", pid);
        }
        *frozen_scans = 2;
    } else if (*frozen_scans > 0 && --*frozen_scans == 0) {
        dprintf(port, "thawed %d\n", pid);
    }
}

static void
watch_vms(void)
{
    int port = open("/dev/ttyS1", O_WRONLY | O_NOCTTY | O_CLOEXEC), pids[VMS_MAX], count = 0;
    int frozen_scans[VMS_MAX] = { 0 };

    for (long scanned_at = 0;; usleep(SCAN_US)) {
        char load[128];

        /* Emulated CPUs are slow: scan only if the last field, the newest pid, has changed. */
        long newest = read_file("/proc/loadavg", load, sizeof load) > 0
                          ? strtol(strrchr(load, ' '), NULL, 10)
                          : scanned_at + 1;
        if (newest != scanned_at) {
            scanned_at = newest;
            count = find_new_vms(port, pids, count);
        }
        for (int i = count - 1; i >= 0; i--) {
            if (!is_qemu(pids[i])) {
                dprintf(port, "end %d\n", pids[i]);
                pids[i] = pids[--count];
                frozen_scans[i] = frozen_scans[count];
                frozen_scans[count] = 0;
            } else {
                report_freeze(port, pids[i], &frozen_scans[i]);
            }
        }
    }
}

int
main(int argc, char **argv)
{
    struct sockaddr_in address = { .sin_family = AF_INET, .sin_port = htons(PORT) };
    int listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    if (argc != 2 || inet_pton(AF_INET, argv[1], &address.sin_addr) != 1) {
        errx(2, "usage: agent ADDRESS");
    }
    if (listener < 0 || bind(listener, (struct sockaddr *)&address, sizeof address) < 0
        || listen(listener, SOMAXCONN) < 0) {
        err(1, "cannot listen on %s", argv[1]);
    }
    signal(SIGCHLD, SIG_IGN);
    if (fork() == 0) {
        watch_vms();
    }
    for (;;) {
        int client = accept4(listener, NULL, NULL, SOCK_CLOEXEC);

        if (client >= 0 && fork() == 0) {
            serve(client);
        }
        close(client);
    }
}
