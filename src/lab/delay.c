#include "lab/delay.h"
#include <errno.h>
#include <fcntl.h>
#include <linux/if_packet.h>
#include <linux/if_tun.h>
#include <net/ethernet.h>
#include <net/if.h>
#include <netinet/in.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>
#include "lab/cgroup.h"
#include "lab/net.h"
#include "sys/clock.h"
#include "sys/process.h"

enum {
    COMMAND_MS = 10000,
    EXIT_WAIT_MS = 10000,
    POLL_MS = 5,
    FRAME_MAX_BYTES = 65536,
    QUEUE_MAX_FRAMES = 16384, /* more are dropped, as by a router */
};

typedef struct {
    int64_t due_ms;
    int link;
    size_t size_bytes;
    char data[];
} Frame;

typedef struct {
    int node;
    int64_t delay_ms;
    struct pollfd taps[LAB_LINKS];
    int sender; /* a packet socket that bypasses the redirection */
    GQueue frames;
} Relay;

/* ------------------------------------------------------------------ the relay process */

static void
receive_frame(Relay *relay, int link)
{
    char data[FRAME_MAX_BYTES];
    ssize_t size = read(relay->taps[link].fd, data, sizeof data);
    const struct ether_header *header = (const struct ether_header *)data;

    /* The tap also sends IPv6 packets of its own. */
    if (size < ETHER_HDR_LEN || header->ether_type != htons(ETHERTYPE_IP)
        || relay->frames.length >= QUEUE_MAX_FRAMES) {
        return;
    }
    Frame *frame = g_malloc(sizeof *frame + size);
    *frame = (Frame){ q_clock_mono_ms() + relay->delay_ms, link, size };
    memcpy(frame->data, data, size);
    g_queue_push_tail(&relay->frames, frame);
}

/* The port is looked up each time: every boot of the host creates it again. */
static void
send_frame(const Relay *relay, const Frame *frame)
{
    g_autofree char *port = g_strdup_printf("node%d.%d", relay->node, frame->link);
    struct sockaddr_ll to = { .sll_family = AF_PACKET,
                              .sll_protocol = htons(ETHERTYPE_IP),
                              .sll_ifindex = (int)if_nametoindex(port) };

    (void)sendto(relay->sender, frame->data, frame->size_bytes, MSG_DONTWAIT,
                 (struct sockaddr *)&to, sizeof to);
}

[[noreturn]] static void
run_relay(Relay *relay)
{
    for (;;) {
        const Frame *next = g_queue_peek_head(&relay->frames);
        int wait_ms = next != NULL ? (int)MAX(next->due_ms - q_clock_mono_ms(), 0) : -1;

        if (wait_ms == 0) {
            send_frame(relay, next);
            g_free(g_queue_pop_head(&relay->frames));
        } else if (poll(relay->taps, LAB_LINKS, wait_ms) > 0) {
            for (int link = 0; link < LAB_LINKS; link++) {
                if (relay->taps[link].revents != 0) {
                    receive_frame(relay, link);
                }
            }
        }
    }
}

/* ------------------------------------------------------------------ in the switch's namespace */

static bool
open_tap(Relay *relay, int link, GError **error)
{
    struct ifreq request = { .ifr_flags = IFF_TAP | IFF_NO_PI };
    int fd = open("/dev/net/tun", O_RDWR | O_CLOEXEC | O_NONBLOCK);

    relay->taps[link] = (struct pollfd){ .fd = fd, .events = POLLIN };
    g_snprintf(request.ifr_name, sizeof request.ifr_name, "delay%d.%d", relay->node, link);
    if (fd < 0 || ioctl(fd, TUNSETIFF, &request) != 0) {
        return q_set_error_errno(error, errno, "cannot create %s", request.ifr_name);
    }
    request.ifr_flags = IFF_UP;
    return ioctl(relay->sender, SIOCSIFFLAGS, &request) == 0
           || q_set_error_errno(error, errno, "cannot bring %s up", request.ifr_name);
}

static bool
fork_relay(const Lab *lab, Relay *relay, const char *pid_file, GError **error)
{
    pid_t pid = fork();

    if (pid == 0) {
        int null = open("/dev/null", O_RDWR | O_CLOEXEC);

        setsid();
        lab_cgroup_join(lab->cgroup, 0, NULL);
        for (int fd = STDIN_FILENO; null >= 0 && fd <= STDERR_FILENO; fd++) {
            dup2(null, fd);
        }
        run_relay(relay);
    }
    return pid > 0 ? lab_pid_write(pid_file, pid, error)
                   : q_set_error_errno(error, errno, "cannot fork");
}

static bool
start_relay(const Lab *lab, int node, int64_t delay_ms, const char *pid_file, GError **error)
{
    Relay relay = { .node = node,
                    .delay_ms = delay_ms,
                    .sender = socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC, 0) };
    const int on = 1;
    int opened = 0;
    bool ok = setsockopt(relay.sender, SOL_PACKET, PACKET_QDISC_BYPASS, &on, sizeof on) == 0
              || q_set_error_errno(error, errno, "cannot open a packet socket");

    while (ok && opened < LAB_LINKS) {
        ok = open_tap(&relay, opened++, error);
    }
    ok = ok && fork_relay(lab, &relay, pid_file, error);
    while (opened > 0) {
        close(relay.taps[--opened].fd);
    }
    close(relay.sender);
    return ok;
}

static bool
has_device(const char *prefix, int node, int link)
{
    g_autofree char *name = g_strdup_printf("%s%d.%d", prefix, node, link);

    return if_nametoindex(name) != 0;
}

static bool
run_tc(const char *commands, GError **error)
{
    static const char *const argv[] = { "tc", "-force", "-batch", "-", NULL };

    return q_run_ok(argv, &(QRunOptions){ .input = commands, .timeout_ms = COMMAND_MS }, NULL,
                    error);
}

bool
lab_delay_attach(int node, GError **error)
{
    g_autoptr(GString) commands = g_string_new(NULL);

    for (int link = 0; link < LAB_LINKS; link++) {
        if (has_device("delay", node, link) && has_device("node", node, link)) {
            g_string_append_printf(commands,
                                   "qdisc add dev node%d.%d clsact\n"
                                   "filter add dev node%d.%d egress protocol ip u32 match u32 0 0 "
                                   "action mirred egress redirect dev delay%d.%d\n",
                                   node, link, node, link, node, link);
        }
    }
    return commands->len == 0 || run_tc(commands->str, error);
}

/* The packets that the relay still holds are lost. */
static void
stop_relay(int node, pid_t pid)
{
    g_autoptr(GString) commands = g_string_new(NULL);
    int64_t deadline_ms = q_clock_mono_ms() + EXIT_WAIT_MS;

    for (int link = 0; link < LAB_LINKS; link++) {
        g_string_append_printf(commands, "qdisc del dev node%d.%d clsact\n", node, link);
    }
    run_tc(commands->str, NULL); /* a host that is off has no ports */
    kill(pid, SIGKILL);
    for (int link = 0; link < LAB_LINKS; link++) {
        while (has_device("delay", node, link) && q_clock_mono_ms() < deadline_ms) {
            g_usleep(POLL_MS * G_TIME_SPAN_MILLISECOND);
        }
    }
}

bool
lab_delay_set(const Lab *lab, int node, int64_t delay_ms, GError **error)
{
    g_autofree char *pid_file = lab_node_path(lab, node, "delay.pid");
    pid_t relay = lab_pid_read(pid_file);
    LabNetScope scope;

    if (relay == 0 && delay_ms == 0) {
        return true;
    }
    pid_t switch_pid = lab_net_switch_pid(lab, error);
    if (switch_pid == 0 || !lab_net_scope_enter(&scope, switch_pid, error)) {
        return false;
    }
    if (relay != 0) {
        stop_relay(node, relay);
        unlink(pid_file);
    }
    bool ok =
        delay_ms == 0
        || (start_relay(lab, node, delay_ms, pid_file, error) && lab_delay_attach(node, error));
    lab_net_scope_leave(&scope);
    return ok;
}
