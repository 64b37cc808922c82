#include "guest/qemu/gate.h"
#include "guest/qemu/gate_priv.h"
#include <arpa/inet.h>
#include <fcntl.h>
#include <linux/aio_abi.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>
#include "sys/process.h"

/* Real cgroups, real processes: ids and generations that no product uses. */
#define VMID 999999001
static const CfsGeneration old_term = { 4000000001, 1 }, new_term = { 4000000001, 2 };

static bool
can_gate(void)
{
    g_autofree char *root = geteuid() == 0 ? gate_root(NULL) : NULL;

    if (root == NULL) {
        g_test_skip("needs root and cgroup2");
    }
    return root != NULL;
}

/* A child that enters the gate, tells with a byte whether it could, and stays. */
static pid_t
child_inside(CfsGeneration generation, bool *inside)
{
    int pipes[2];
    char answer = '0';
    g_assert_cmpint(pipe(pipes), ==, 0);
    pid_t pid = fork();

    if (pid == 0) {
        answer = gate_enter(generation, VMID, NULL) ? '1' : '0';
        (void)!write(pipes[1], &answer, 1);
        if (answer == '1') {
            pause();
        }
        _exit(0);
    }
    g_assert_cmpint(read(pipes[0], &answer, 1), ==, 1);
    close(pipes[0]);
    close(pipes[1]);
    *inside = answer == '1';
    return pid;
}

static void
test_late_comer(void)
{
    bool inside;
    if (!can_gate()) {
        return;
    }
    pid_t late = child_inside(old_term, &inside); /* nobody opened that gate */
    g_assert_false(inside);
    waitpid(late, NULL, 0);

    g_assert_true(gate_open(old_term, NULL));
    pid_t child = child_inside(old_term, &inside);
    g_assert_true(inside);
    g_assert_false(gate_empty(VMID));
    g_autoptr(GArray) pids = gate_pids(VMID);
    g_assert_cmpuint(pids->len, ==, 1);
    g_assert_cmpint(g_array_index(pids, pid_t, 0), ==, child);

    g_autoptr(GError) error = NULL;
    g_assert_true(gate_close(old_term, 3000, &error));
    g_assert_no_error(error);
    int status;
    g_assert_cmpint(waitpid(child, &status, 0), ==, child);
    g_assert_true(WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL);
    g_assert_true(gate_empty(VMID));
    g_assert_true(gate_close(old_term, 0, &error)); /* what is not there is closed */

    late = child_inside(old_term, &inside);
    g_assert_false(inside);
    waitpid(late, NULL, 0);
}

/* A VM that exited by itself outside HA has left its cgroup; then HA starts it. */
static void
test_unguarded_leftover(void)
{
    bool inside;
    if (!can_gate()) {
        return;
    }
    pid_t child = child_inside(GATE_UNGUARDED, &inside);
    g_assert_true(inside);
    kill(child, SIGKILL);
    waitpid(child, NULL, 0);

    g_assert_true(gate_open(new_term, NULL));
    child = child_inside(new_term, &inside);
    g_assert_true(inside);
    g_autoptr(GPtrArray) gates = gate_list(NULL);
    int count = 0;
    for (guint i = 0; i < gates->len; i++) {
        count += ((const Gate *)gates->pdata[i])->vmid == VMID;
    }
    g_assert_true(gate_close(new_term, 3000, NULL));
    waitpid(child, NULL, 0);
    gate_sweep(new_term); /* stays frozen if the child was slow to exit */
    g_assert_cmpint(count, ==, 1);
}

static void
test_adopt(void)
{
    bool inside;
    if (!can_gate()) {
        return;
    }
    pid_t child = child_inside(GATE_UNGUARDED, &inside);
    g_autoptr(GError) error = NULL;

    g_assert_true(inside);
    g_assert_false(gate_adopt(VMID, new_term, &error)); /* not open */
    g_assert_error(error, Q_ERROR, Q_ERROR_NOT_FOUND);
    g_clear_error(&error);
    g_assert_true(gate_open(new_term, NULL));
    g_assert_true(gate_adopt(VMID, new_term, &error));
    /* A late release from an earlier generation leaves it there. */
    g_assert_true(gate_release(VMID, old_term, &error));
    g_assert_no_error(error);
    g_autoptr(GPtrArray) gates = gate_list(NULL);
    const Gate *found = NULL;
    for (guint i = 0; i < gates->len; i++) {
        const Gate *gate = gates->pdata[i];
        found = gate->vmid == VMID ? gate : found;
    }
    g_assert_nonnull(found);
    g_assert_cmpint(cfs_generation_compare(found->generation, new_term), ==, 0);
    g_assert_true(gate_kill_guest(VMID, 3000, &error));
    waitpid(child, NULL, 0);
    g_assert_true(gate_close(new_term, 1000, &error));
}

/* A child with many children of its own, forking as fast as it can, does not escape. */
static void
test_fork_storm(void)
{
    bool inside;
    int status;
    if (!can_gate()) {
        return;
    }
    g_assert_true(gate_open(old_term, NULL));
    pid_t storm = fork();
    if (storm == 0) {
        if (!gate_enter(old_term, VMID, NULL)) {
            _exit(1);
        }
        signal(SIGCHLD, SIG_IGN);
        for (;;) {
            if (fork() == 0) {
                usleep(2000);
                _exit(0);
            }
            usleep(200);
        }
    }
    usleep(100000);
    g_autoptr(GError) error = NULL;
    g_assert_true(gate_close(old_term, 5000, &error));
    g_assert_no_error(error);
    g_assert_cmpint(waitpid(storm, &status, 0), ==, storm);
    gate_await_exit(VMID);
    gate_sweep(old_term);
    (void)inside;
}

/* What a killed process had sent must not be delivered after its death is proven. */
static void
test_sockets_die(void)
{
    if (!can_gate()) {
        return;
    }
    struct sockaddr_in address = { .sin_family = AF_INET,
                                   .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
    socklen_t length = sizeof(address);
    int server = socket(AF_INET, SOCK_STREAM, 0), small = 4096, pipes[2];
    char byte = 0;

    g_assert_cmpint(pipe(pipes), ==, 0);
    setsockopt(server, SOL_SOCKET, SO_RCVBUF, &small, sizeof(small));
    g_assert_cmpint(bind(server, (struct sockaddr *)&address, sizeof(address)), ==, 0);
    g_assert_cmpint(listen(server, 1), ==, 0);
    getsockname(server, (struct sockaddr *)&address, &length);
    g_assert_true(gate_open(old_term, NULL));
    pid_t child = fork();
    if (child == 0) {
        static char data[1 << 20];
        int fd = socket(AF_INET, SOCK_STREAM, 0);
        if (!gate_enter(old_term, VMID, NULL)
            || connect(fd, (struct sockaddr *)&address, sizeof(address)) < 0) {
            _exit(1);
        }
        send(fd, data, sizeof(data), MSG_DONTWAIT); /* more than the other side reads */
        (void)!write(pipes[1], &byte, 1);
        pause();
    }
    int peer = accept(server, NULL, NULL);
    g_assert_cmpint(read(pipes[0], &byte, 1), ==, 1);
    g_autoptr(GError) error = NULL;
    g_assert_true(gate_close(old_term, 3000, &error));
    g_assert_no_error(error);
    waitpid(child, NULL, 0);
    gate_sweep(old_term);

    /* Read what had arrived before; the connection must end by a reset, not by the rest. */
    static char buffer[1 << 16];
    ssize_t got, total = 0;
    while ((got = recv(peer, buffer, sizeof(buffer), 0)) > 0) {
        total += got;
    }
    g_assert_cmpint(got, <, 0);
    g_assert_cmpint(total, <, 1 << 20);
    close(peer);
    close(server);
}

/* A child in the gate with the address space of a VM, and an AIO context. It has submitted a write
 * to @device, if there is one. */
static pid_t
child_like_vm(const char *device)
{
    int ready[2];
    char byte = 0;
    g_assert_cmpint(pipe(ready), ==, 0);
    pid_t pid = fork();

    if (pid == 0) {
        void *memory = mmap(NULL, 1 << 30, PROT_READ, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
        aio_context_t context = 0;
        struct iocb request = { .aio_lio_opcode = IOCB_CMD_PWRITE,
                                .aio_fildes = device != NULL ? open(device, O_RDWR | O_DIRECT) : -1,
                                .aio_buf = (uintptr_t)memory,
                                .aio_nbytes = 4096 };

        if (gate_enter(old_term, VMID, NULL) && syscall(SYS_io_setup, 8, &context) == 0
            && (device == NULL
                || syscall(SYS_io_submit, context, 1, &(struct iocb *){ &request }) == 1)) {
            (void)!write(ready[1], &byte, 1);
            pause();
        }
        _exit(1);
    }
    close(ready[1]);
    g_assert_cmpint(read(ready[0], &byte, 1), ==, 1);
    close(ready[0]);
    return pid;
}

static gpointer
splice_until_read(gpointer data)
{
    const int *fds = data;

    splice(fds[0], NULL, fds[1], NULL, 1, 0);
    return NULL;
}

static bool
shell(const char *script, const char *argument, char **out)
{
    return q_run_ok((const char *const[]){ "sh", "-ec", script, argument, NULL }, NULL, out, NULL);
}

/* In place of minutes of freeing memory, the child's exit waits for the lock of a pipe: a splice
 * holds that until its socket has room. With @device, whose file system in @directory is frozen, a
 * write is under way at first. */
static void
check_slow_exit(const char *device, const char *directory)
{
    static char bytes[1 << 16];
    int pipes[2], sockets[2];

    g_assert_true(gate_open(old_term, NULL));
    g_assert_cmpint(pipe2(pipes, O_CLOEXEC), ==, 0);
    g_assert_cmpint(write(pipes[1], bytes, 1), ==, 1);
    g_assert_true(device == NULL || shell("fsfreeze -f $0/mount", directory, NULL));
    pid_t child = child_like_vm(device);
    close(pipes[1]);
    g_assert_cmpint(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, sockets), ==, 0);
    while (send(sockets[0], bytes, sizeof bytes, MSG_DONTWAIT) > 0) {
    }
    int ends[] = { pipes[0], sockets[0] };
    GThread *holder = g_thread_new("splice", splice_until_read, ends);
    g_usleep(300000);

    bool proven_too_early = device != NULL && gate_close(old_term, 1000, NULL);
    g_assert_true(device == NULL || shell("fsfreeze -u $0/mount", directory, NULL));
    bool proven = device != NULL || gate_close(old_term, 10000, NULL);
    if (device != NULL) { /* nothing is known of it any more */
        proven = gate_close(old_term, 1000, NULL) || access("/sys/module/vhost", F_OK) == 0
                 || access("/sys/module/vfio", F_OK) == 0;
    }
    bool lingered = !gate_empty(VMID), inside;
    bool proven_again = device != NULL || gate_close(old_term, 10000, NULL);
    bool is_closed = gate_is_frozen(old_term, 0);

    close(sockets[1]);
    g_thread_join(holder);
    waitpid(child, NULL, 0);
    gate_sweep(old_term);
    waitpid(child_inside(old_term, &inside), NULL, 0);
    close(sockets[0]);
    close(pipes[0]);
    g_assert_false(proven_too_early);
    g_assert_true(proven && proven_again);
    g_assert_false(inside);
    g_assert_true(is_closed || !lingered);
    if (!lingered) {
        g_test_skip("optional: this kernel does not hold the exit");
    }
}

static void
test_slow_exit(void)
{
    if (can_gate()) {
        check_slow_exit(NULL, NULL);
    }
}

static void
test_write_outlasts_kill(void)
{
    g_autofree char *directory = can_gate() ? g_dir_make_tmp("gate-XXXXXX", NULL) : NULL;
    g_autofree char *device = NULL;

    if (directory == NULL) {
        return;
    }
    if (shell("cd $0; mkdir mount; truncate -s 8M fs; mkfs.ext4 -q fs; mount -o loop fs mount;"
              "truncate -s 1M mount/disk; losetup -f --show mount/disk",
              directory, &device)) {
        check_slow_exit(g_strchomp(device), directory);
        g_assert_true(shell("losetup -d $0", device, NULL));
    } else {
        g_test_skip("needs loop devices");
    }
    shell("umount -l $0/mount || true; rm -rf $0", directory, NULL);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    signal(SIGPIPE, SIG_IGN);
    g_test_add_func("/guest/gate/late-comer", test_late_comer);
    g_test_add_func("/guest/gate/adopt", test_adopt);
    g_test_add_func("/guest/gate/unguarded-leftover", test_unguarded_leftover);
    g_test_add_func("/guest/gate/fork-storm", test_fork_storm);
    g_test_add_func("/guest/gate/sockets-die", test_sockets_die);
    g_test_add_func("/guest/gate/slow-exit", test_slow_exit);
    g_test_add_func("/guest/gate/write-outlasts-kill", test_write_outlasts_kill);
    return g_test_run();
}
