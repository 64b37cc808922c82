#include "guest/migrate/channels_drain.h"
#include <errno.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#define TITLE "migration-drain"
#define REASON "the relay process has died"

static_assert(sizeof TITLE == sizeof CHANNELS_COMMAND);

enum { STACK_BYTES = 256 * 1024, DISCARD_BYTES = 64 * 1024 };

typedef struct {
    ChannelsDrain *drain;
    int relay_fd, control_fd; /* the first is a pidfd */
} Start;

int
channels_drain_accept(ChannelsDrain *drain)
{
    int fd = accept4(drain->listener_fd, NULL, NULL, SOCK_CLOEXEC);

    if (fd >= 0) {
        drain->fds[drain->accepted++] = fd;
    }
    return fd;
}

/* Returns: false when QEMU has closed all that it has opened, and opens no more */
static bool
discard_some(ChannelsDrain *drain)
{
    struct pollfd polled[CHANNELS_MAX + 1] = { { -1 } };
    char buffer[DISCARD_BYTES];
    bool is_open = false, expects = drain->accepted < drain->count;
    int count = MAX(drain->accepted, 1);

    if (drain->accepted > 0) {
        shutdown(drain->fds[0], SHUT_RDWR);
    }
    polled[0] = (struct pollfd){ expects ? drain->listener_fd : -1, POLLIN };
    for (int i = 1; i < count; i++) {
        polled[i] = (struct pollfd){ drain->fds[i], POLLIN };
        is_open = is_open || drain->fds[i] >= 0;
    }
    if (!(is_open || expects) || poll(polled, count, is_open ? -1 : CHANNELS_LINGER_MS) == 0) {
        return false;
    }
    for (int i = 1; i < count; i++) {
        if (polled[i].revents != 0 && read(drain->fds[i], buffer, sizeof buffer) <= 0) {
            drain->fds[i] = -1;
        }
    }
    return polled[0].revents == 0 || channels_drain_accept(drain) >= 0;
}

static int
drain_main(void *data)
{
    const Start *start = data;
    char *command = program_invocation_name + strlen(program_invocation_name) + 1;

    if (strcmp(command, CHANNELS_COMMAND) == 0) {
        memcpy(command, TITLE, sizeof TITLE);
    }
    while (poll(&(struct pollfd){ start->relay_fd, POLLIN }, 1, -1) < 0 && errno == EINTR) {
    }
    send(start->control_fd, REASON, strlen(REASON), MSG_NOSIGNAL | MSG_DONTWAIT);
    while (start->drain->listener_fd >= 0 && discard_some(start->drain)) {
    }
    return 0;
}

ChannelsDrain *
channels_drain_start(int control_fd, GError **error)
{
    g_autofree char *stack = g_malloc(STACK_BYTES); /* the child has its own copy */
    ChannelsDrain *drain =
        mmap(NULL, sizeof *drain, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    Start start = { drain, (int)syscall(SYS_pidfd_open, getpid(), 0), control_fd };

    if (drain != MAP_FAILED && start.relay_fd >= 0) {
        drain->listener_fd = -1;
        drain->pid = clone(drain_main, stack + STACK_BYTES, CLONE_FILES | SIGCHLD, &start);
        if (drain->pid > 0) {
            return drain;
        }
    }
    q_set_error_errno(error, errno, "cannot start the relay's second process");
    return NULL;
}

void
channels_drain_stop(ChannelsDrain *drain)
{
    kill(drain->pid, SIGKILL);
    waitpid(drain->pid, NULL, 0);
}
