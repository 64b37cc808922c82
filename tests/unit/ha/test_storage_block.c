#include <arpa/inet.h>
#include <linux/if_packet.h>
#include <net/ethernet.h>
#include <net/if.h>
#include <sched.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>
#include "ha/suspend/storage_block.h"

/* The real filter on a veth pair, in a network namespace of this process. */

enum { SOURCE_PORT = 40000, RECEIVE_WAIT_S = 30 };

static const char corosync_conf[] =
    "totem {\n interface {\n linknumber: 1\n mcastport: 6000\n }\n}\n"
    "nodelist {\n node {\n name: a\n nodeid: 1\n ring0_addr: 192.0.2.1\n }\n}\n";

static const BlockSources sources = {
    .node = "a",
    .corosync_conf = corosync_conf,
    .witness_cfg = "register: 1\naddress: 192.0.2.2:5999\nfingerprint: 00\n",
    .fence_cfg = "device bmc fence_ipmilan ip=192.0.2.2\nconnect bmc node=a\n"
                 "device pdu fence_redfish ip=192.0.2.2\nconnect pdu node=a\n"
                 "device odd fence_apc ip=192.0.2.2 ipport=2049\nconnect odd node=a\n",
};

static int observer = -1;

static bool
run(const char *command)
{
    int status;

    return g_spawn_command_line_sync(command, NULL, NULL, &status, NULL) && status == 0;
}

static void
send_to(int family, int protocol, uint16_t from, uint16_t to, const char *mark)
{
    struct sockaddr_in v4 = { .sin_family = AF_INET };
    struct sockaddr_in6 v6 = { .sin6_family = AF_INET6 };
    struct {
        uint16_t from, to;
        char rest[60];
    } packet = { htons(from), htons(to), "" };
    int fd = socket(family, SOCK_RAW | SOCK_CLOEXEC, protocol);

    g_strlcpy(packet.rest, mark, sizeof packet.rest);
    inet_pton(AF_INET, "192.0.2.2", &v4.sin_addr);
    inet_pton(AF_INET6, "2001:db8::2", &v6.sin6_addr);
    g_assert_cmpint(fd, >=, 0);
    sendto(fd, &packet, sizeof packet, 0, family == AF_INET ? (void *)&v4 : (void *)&v6,
           family == AF_INET ? sizeof v4 : sizeof v6);
    close(fd);
}

/* A packet that always passes follows the one in question. */
static bool
passes(int family, int protocol, uint16_t from, uint16_t to)
{
    bool seen = false;

    send_to(family, protocol, from, to, "the probe");
    send_to(AF_INET, IPPROTO_TCP, SOURCE_PORT, 8006, "the end");
    for (;;) {
        char frame[2048];
        ssize_t length = recv(observer, frame, sizeof frame, 0);

        g_assert_cmpint(length, >, 0);
        seen = seen || memmem(frame, length, "the probe", strlen("the probe")) != NULL;
        if (memmem(frame, length, "the end", strlen("the end")) != NULL) {
            return seen;
        }
    }
}

/* Returns: false, and skips the test, where the machine cannot do it */
static bool
make_network(void)
{
    struct timeval wait = { .tv_sec = RECEIVE_WAIT_S };
    cpu_set_t one;

    if (unshare(CLONE_NEWNET) != 0 || !run("ip link add out type veth peer name in")
        || !run("tc qdisc add dev out clsact")) {
        g_test_skip("it needs root, iproute2, veth and clsact");
        return false;
    }
    /* One CPU, so that packets arrive in order. */
    CPU_ZERO(&one);
    CPU_SET(sched_getcpu(), &one);
    g_assert_cmpint(sched_setaffinity(0, sizeof one, &one), ==, 0);
    g_assert_true(run("ip link set out up") && run("ip link set in up")
                  && run("ip addr add 192.0.2.1/24 dev out")
                  && run("ip neigh add 192.0.2.2 lladdr 02:00:00:00:00:02 dev out"));
    observer = socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC, 0);
    struct sockaddr_ll device = { .sll_family = AF_PACKET,
                                  .sll_protocol = htons(ETH_P_ALL),
                                  .sll_ifindex = (int)if_nametoindex("in") };
    g_assert_cmpint(observer, >=, 0);
    g_assert_cmpint(bind(observer, (struct sockaddr *)&device, sizeof device), ==, 0);
    setsockopt(observer, SOL_SOCKET, SO_RCVTIMEO, &wait, sizeof wait);
    return true;
}

static void
check_ports(int family)
{
    /* clang-format off */
    static const struct { int protocol; uint16_t from, to; bool passes; } cases[] = {
        { IPPROTO_UDP, SOURCE_PORT, 2049,        false }, /* NFS */
        { IPPROTO_UDP, SOURCE_PORT, 20049,       false }, /* NFS on another port */
        { IPPROTO_UDP, SOURCE_PORT, 51820,       false }, /* a tunnel */
        { IPPROTO_UDP, SOURCE_PORT, 53,          false }, /* no peer is configured by name */
        { IPPROTO_UDP, SOURCE_PORT, 8006,        false },
        { IPPROTO_TCP, SOURCE_PORT, 2049,        false }, /* though a fence device names it */
        { IPPROTO_TCP, SOURCE_PORT, 3260,        false },
        { IPPROTO_TCP, SOURCE_PORT, 22,          false },
        { IPPROTO_TCP, 22,          SOURCE_PORT, false },
        { IPPROTO_TCP, 443,         2049,        false },
        { IPPROTO_ESP, SOURCE_PORT, 5405,        false },
        { IPPROTO_UDP, SOURCE_PORT, 5404,        true },
        { IPPROTO_UDP, SOURCE_PORT, 5405,        true },
        { IPPROTO_UDP, SOURCE_PORT, 6000,        true },  /* link 1 */
        { IPPROTO_UDP, SOURCE_PORT, 623,         true },  /* IPMI */
        { IPPROTO_TCP, SOURCE_PORT, 443,         true },  /* Redfish */
        { IPPROTO_TCP, SOURCE_PORT, 5999,        true },  /* the witness */
        { IPPROTO_TCP, 8006,        SOURCE_PORT, true },
    };
    /* clang-format on */

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("family %d, protocol %d, port %u to %u", family, cases[i].protocol,
                       cases[i].from, cases[i].to);
        g_assert_cmpint(passes(family, cases[i].protocol, cases[i].from, cases[i].to), ==,
                        cases[i].passes);
    }
}

static void
test_filter(void)
{
    if (!make_network()) {
        return;
    }
    bool has_ipv6 = run("ip addr add 2001:db8::1/64 dev out nodad")
                    && run("ip neigh add 2001:db8::2 lladdr 02:00:00:00:00:02 dev out");
    g_autoptr(BlockExemptions) defaults = block_exemptions_new(&(BlockSources){ 0 });
    g_autoptr(BlockExemptions) configured = block_exemptions_new(&sources);
    StorageBlock *block = storage_block_new();
    g_autoptr(GError) error = NULL;

    g_assert_true(passes(AF_INET, IPPROTO_TCP, SOURCE_PORT, 2049));
    storage_block_install(block, defaults, &error);
    g_assert_no_error(error);
    g_assert_true(passes(AF_INET, IPPROTO_UDP, SOURCE_PORT, 5405));
    g_assert_false(passes(AF_INET, IPPROTO_UDP, SOURCE_PORT, 6000));

    /* A restarted LRM installs the block before it has read the configuration. */
    g_assert_true(storage_block_verify(block, configured, NULL));
    check_ports(AF_INET);
    if (has_ipv6) {
        check_ports(AF_INET6);
    }

    g_assert_true(run("tc filter del dev out egress"));
    g_assert_false(storage_block_verify(block, configured, NULL));
    g_assert_false(passes(AF_INET, IPPROTO_TCP, SOURCE_PORT, 2049));

    g_assert_true(storage_block_lift(block, NULL));
    g_assert_true(passes(AF_INET, IPPROTO_TCP, SOURCE_PORT, 2049));
    storage_block_free(block);
    close(observer);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/ha/storage-block/filter", test_filter);
    return g_test_run();
}
