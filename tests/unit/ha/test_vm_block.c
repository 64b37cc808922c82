#include <arpa/inet.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>
#include "guest/qemu/gate.h"
#include "guest/qemu/gate_notes.h"
#include "guest/qemu/writes.h"
#include "ha/suspend/vm_block.h"

/* Real cgroups and sockets, in a network namespace of this process. No cluster has these IDs. */
enum { VMID = 999999011, OTHER = 999999012, WAIT_MS = 30000, SILENCE_MS = 700 };
static const CfsGeneration first = { 4000000011, 1 }, second = { 4000000011, 2 };

/* A process in a gate with a connection to this one, which obeys one-letter commands. */
typedef struct {
    pid_t pid;
    int control, peer;
} Vm;

static bool
run(const char *command, char **output)
{
    int status;

    return g_spawn_command_line_sync(command, output, NULL, &status, NULL) && status == 0;
}

static bool
set_up(void)
{
    g_autofree char *root = geteuid() == 0 ? gate_root(NULL) : NULL;

    if (root == NULL || unshare(CLONE_NEWNET) != 0 || !run("ip link set lo up", NULL)) {
        g_test_skip("it needs root, cgroup2 and iproute2");
        return false;
    }
    g_assert_true(gate_open(first, NULL) && gate_open(second, NULL));
    return true;
}

static void
tear_down(void)
{
    g_assert_true(gate_close(first, WAIT_MS, NULL) && gate_close(second, WAIT_MS, NULL));
    while (wait(NULL) > 0) {
    }
    /* The gate of a process that was slow to exit has stayed, frozen. The next case reuses it. */
    gate_sweep(first);
    gate_sweep(second);
}

static void
obey(int control, int fd)
{
    static const char data[1 << 20];
    char command;

    while (read(control, &command, 1) == 1) {
        send(fd, data, command == 'o' ? sizeof data : 1, MSG_DONTWAIT);
        if (command == 'o') { /* more than the peer reads, so the closed socket keeps the rest */
            close(fd);
        }
        send(control, &command, 1, 0);
    }
}

static Vm
start(uint32_t vmid)
{
    struct sockaddr_in address = { AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
    socklen_t length = sizeof address;
    int server = socket(AF_INET, SOCK_STREAM, 0), small = 4096, pair[2];

    g_assert_cmpint(server, >=, 0);
    setsockopt(server, SOL_SOCKET, SO_RCVBUF, &small, sizeof small);
    g_assert_cmpint(bind(server, (struct sockaddr *)&address, length), ==, 0);
    g_assert_cmpint(listen(server, 1), ==, 0);
    getsockname(server, (struct sockaddr *)&address, &length);
    g_assert_cmpint(socketpair(AF_UNIX, SOCK_STREAM, 0, pair), ==, 0);
    pid_t pid = fork();
    if (pid == 0) {
        dup2(pair[1], STDIN_FILENO);
        close_range(STDERR_FILENO + 1, ~0U, 0);
        int fd = gate_enter(first, vmid, NULL) ? socket(AF_INET, SOCK_STREAM, 0) : -1;
        if (fd >= 0 && connect(fd, (struct sockaddr *)&address, length) == 0) {
            obey(STDIN_FILENO, fd);
        }
        _exit(1);
    }
    g_assert_cmpint(poll(&(struct pollfd){ .fd = server, .events = POLLIN }, 1, WAIT_MS), ==, 1);
    Vm vm = { pid, pair[0], accept(server, NULL, NULL) };
    close(pair[1]);
    close(server);
    return vm;
}

static void
order(const Vm *vm, char command)
{
    g_assert_cmpint(write(vm->control, &command, 1), ==, 1);
    g_assert_cmpint(read(vm->control, &command, 1), ==, 1);
}

static bool
arrives(const Vm *vm, int wait_ms)
{
    char byte;

    return poll(&(struct pollfd){ .fd = vm->peer, .events = POLLIN }, 1, wait_ms) == 1
           && recv(vm->peer, &byte, 1, 0) == 1;
}

/* Reads what has arrived. An orphan that still exists delivers the rest and closes in order. */
static bool
is_reset(const Vm *vm)
{
    char buffer[4096];
    ssize_t length;

    while ((length = recv(vm->peer, buffer, sizeof buffer, 0)) > 0) {
    }
    return length < 0;
}

static void
crash(const Vm *vm)
{
    kill(vm->pid, SIGKILL);
    waitpid(vm->pid, NULL, 0);
}

static void
test_orphans(void)
{
    enum { KILLED, CRASHED, LEASE_ENDS, LIVES, WAYS };

    for (int way = 0; way < WAYS && set_up(); way++) {
        Vm vm = start(VMID), other = start(OTHER);

        g_test_message("way %d", way);
        order(&vm, 'o');
        order(&other, 'o');
        g_assert_true(gate_adopt(VMID, second, NULL)); /* removes the cgroup of its socket */
        if (way == CRASHED || way == LEASE_ENDS) {
            crash(&vm);
        }
        g_assert_true(way == KILLED       ? gate_kill_guest(VMID, WAIT_MS, NULL)
                      : way == CRASHED    ? guest_writes_end(VMID, WAIT_MS, NULL)
                      : way == LEASE_ENDS ? gate_close(second, WAIT_MS, NULL)
                                          : guest_writes_end_orphans(VMID, NULL));
        g_assert_true(is_reset(&vm));
        g_assert_true(way == LEASE_ENDS || !is_reset(&other));
        tear_down();
        g_autofree char *notes = gate_notes_path(VMID, "");
        g_assert_false(g_file_test(notes, G_FILE_TEST_EXISTS));
    }
}

static uint32_t
block(uint32_t vmid)
{
    g_autoptr(GArray) cgroups = g_array_new(FALSE, FALSE, sizeof(uint64_t));
    g_autoptr(GError) error = NULL;
    uint32_t id = 0;

    g_assert_true(gate_notes_cgroups(vmid, cgroups, NULL));
    vm_block_install(cgroups, &id, &error);
    g_assert_no_error(error);
    return id;
}

/* As if an earlier release had started and moved it. */
static void
forget_and_learn(void)
{
    g_autofree char *notes = gate_notes_path(VMID, "");
    g_autofree char *remove = g_strconcat("rm -r ", notes, NULL);
    g_autoptr(GateSockets) all = gate_sockets_all(NULL);
    g_autoptr(GateSockets) held = gate_sockets_new();
    g_autoptr(GArray) pids = gate_pids(VMID);

    g_assert_true(run(remove, NULL));
    gate_sockets_add_held(held, all, pids);
    g_assert_true(gate_notes_learn_cgroups(VMID, held, NULL));
}

static void
test_block(void)
{
    for (int is_old = 0; is_old < 2 && set_up(); is_old++) {
        Vm vm = start(VMID), other = start(OTHER);

        g_assert_true(gate_adopt(VMID, second, NULL));
        if (is_old) {
            forget_and_learn();
        }
        uint32_t id = block(VMID);
        order(&vm, 'w');
        order(&other, 'w');
        g_assert_true(arrives(&other, WAIT_MS));
        g_assert_false(arrives(&vm, SILENCE_MS));
        g_assert_true(vm_block_verify(id, NULL));

        g_assert_true(vm_block_lift(NULL));
        g_assert_false(vm_block_verify(id, NULL));
        g_assert_true(arrives(&vm, WAIT_MS));
        g_assert_true(vm_block_lift(NULL));
        tear_down();
    }
}

static bool
waits_for_arp(void)
{
    g_autofree char *neighbors = NULL;

    g_assert_true(run("ip -4 neigh show nud incomplete", &neighbors));
    return neighbors[0] != '\0';
}

static void
test_arp(void)
{
    struct sockaddr_in address = { AF_INET, htons(2049), { inet_addr("192.0.2.2") } };

    if (!set_up()) {
        return;
    }
    g_assert_true(run("ip link add out type veth peer name in", NULL)
                  && run("ip link set out up", NULL) && run("ip link set in up", NULL)
                  && run("ip addr add 192.0.2.1/24 dev out", NULL)
                  && run("ip ntable change name arp_cache dev out retrans 60000", NULL));
    int fd = socket(AF_INET, SOCK_DGRAM, 0);
    g_assert_cmpint(fd, >=, 0);
    g_assert_cmpint(sendto(fd, "w", 1, 0, (struct sockaddr *)&address, sizeof address), ==, 1);
    g_assert_true(waits_for_arp());
    block(VMID);
    g_assert_false(waits_for_arp());
    g_assert_true(vm_block_lift(NULL));
    close(fd);
    tear_down();
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/ha/vm-block/orphans", test_orphans);
    g_test_add_func("/ha/vm-block/block", test_block);
    g_test_add_func("/ha/vm-block/arp", test_arp);
    return g_test_run();
}
