#include "sdn/probe.h"
#include <errno.h>
#include <netinet/icmp6.h>
#include <netinet/in.h>
#include <netinet/ip_icmp.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>
#include "sys/clock.h"

enum {
    LADDER = 16, /* sizes that are tried at once */
    ROUND_MS = 250,
    ROUNDS_MAX = 10,
    FULL_TRIES = 2, /* so that one lost packet is no finding */
    SMALLEST = 68,
    PACKET_BYTES = 65536 + 128,
    IPV4_HEADER = 20,
    IPV6_HEADER = 40,
};

typedef union {
    struct sockaddr any;
    struct sockaddr_in ipv4;
    struct sockaddr_in6 ipv6;
} SocketAddress;

/* Sizes are those of the whole IP packet. */
typedef struct {
    const SdnPath *path;
    int fd;
    int full, passes; /* the size to test; the largest that got a reply, or 0 */
    int limit;        /* the largest that may still pass */
} Probe;

static SocketAddress
socket_address(const QIp *ip)
{
    SocketAddress address = { .ipv6.sin6_family = ip->family == 6 ? AF_INET6 : AF_INET };

    if (ip->family == 6) {
        memcpy(&address.ipv6.sin6_addr, ip->bytes, sizeof address.ipv6.sin6_addr);
    } else {
        memcpy(&address.ipv4.sin_addr, ip->bytes, sizeof address.ipv4.sin_addr);
    }
    return address;
}

/* A peer without a route gets no socket, and counts as not replying. */
static bool
open_probe(Probe *probe, GError **error)
{
    bool is_ipv6 = probe->path->peer.family == 6;
    SocketAddress local = socket_address(&probe->path->local);
    SocketAddress peer = socket_address(&probe->path->peer);
    static_assert(IP_PMTUDISC_PROBE == IPV6_PMTUDISC_PROBE);
    int mode = IP_PMTUDISC_PROBE;

    probe->fd = socket(peer.any.sa_family, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK,
                       is_ipv6 ? IPPROTO_ICMPV6 : IPPROTO_ICMP);
    if (probe->fd < 0) {
        return q_set_error_errno(error, errno, "cannot open an ICMP socket");
    }
    if (setsockopt(probe->fd, is_ipv6 ? IPPROTO_IPV6 : IPPROTO_IP,
                   is_ipv6 ? IPV6_MTU_DISCOVER : IP_MTU_DISCOVER, &mode, sizeof mode)
            < 0
        || bind(probe->fd, &local.any, sizeof local) < 0
        || connect(probe->fd, &peer.any, sizeof peer) < 0) {
        probe->limit = 0;
    }
    return true;
}

/* The sequence number is the size, so a reply says which size has passed. */
static void
send_echo(const Probe *probe, int size, uint16_t id, uint8_t *packet)
{
    bool is_ipv6 = probe->path->peer.family == 6;
    struct icmphdr header = { .type = is_ipv6 ? ICMP6_ECHO_REQUEST : ICMP_ECHO,
                              .un.echo = { id, (uint16_t)size } };
    size_t length = (size_t)(size - (is_ipv6 ? IPV6_HEADER : IPV4_HEADER));
    uint32_t sum = (uint32_t)htons((uint16_t)(header.type << 8)) + id + (uint16_t)size;

    sum = (sum & 0xffff) + (sum >> 16);
    header.checksum = is_ipv6 ? 0 : (uint16_t) ~(sum + (sum >> 16)); /* the payload is zeros */
    memset(packet, 0, length);
    memcpy(packet, &header, sizeof header);
    send(probe->fd, packet, length, 0); /* too large for the interface is a result too */
}

static void
receive_echoes(Probe *probe, uint16_t id, uint8_t *packet)
{
    bool is_ipv6 = probe->path->peer.family == 6;

    for (ssize_t got; (got = recv(probe->fd, packet, PACKET_BYTES, 0)) > 0;) {
        size_t start = is_ipv6 ? 0 : (size_t)(packet[0] & 0x0f) * 4;
        struct icmphdr header;

        if ((size_t)got < start + sizeof header) {
            continue;
        }
        memcpy(&header, packet + start, sizeof header);
        if (header.type == (is_ipv6 ? ICMP6_ECHO_REPLY : ICMP_ECHOREPLY) && header.un.echo.id == id
            && header.un.echo.sequence <= probe->full) {
            probe->passes = MAX(probe->passes, header.un.echo.sequence);
        }
    }
}

static int
step_of(const Probe *probe, int low)
{
    return MAX((probe->limit - low + LADDER - 1) / LADDER, 1);
}

static void
await_echoes(GArray *probes, uint16_t id, uint8_t *packet)
{
    g_autofree struct pollfd *set = g_new0(struct pollfd, probes->len);
    int64_t end_ms = q_clock_mono_ms() + ROUND_MS;

    for (int64_t left_ms = ROUND_MS; left_ms > 0; left_ms = end_ms - q_clock_mono_ms()) {
        nfds_t open = 0;

        for (guint i = 0; i < probes->len; i++) {
            Probe *probe = &g_array_index(probes, Probe, i);

            receive_echoes(probe, id, packet);
            if (probe->passes < probe->limit) {
                set[open++] = (struct pollfd){ probe->fd, POLLIN };
            }
        }
        if (open == 0) {
            return;
        }
        poll(set, open, (int)left_ms);
    }
}

/* First the full size alone. Then a ladder of sizes between the known bounds, which narrows them.
 */
static void
take_round(GArray *probes, bool is_search, uint16_t id, uint8_t *packet)
{
    guint count = probes->len;
    g_autofree int *steps = g_new0(int, count);

    for (guint i = 0; i < count; i++) {
        const Probe *probe = &g_array_index(probes, Probe, i);
        int low = is_search ? MAX(probe->passes, SMALLEST) : probe->limit - 1;

        steps[i] = step_of(probe, low);
        for (int size = probe->limit; probe->passes < probe->limit && size > low;
             size -= steps[i]) {
            send_echo(probe, size, id, packet);
        }
    }
    await_echoes(probes, id, packet);
    for (guint i = 0; is_search && i < count; i++) {
        Probe *probe = &g_array_index(probes, Probe, i);

        probe->limit = probe->passes == 0 ? 0 : MIN(probe->limit, probe->passes + steps[i] - 1);
    }
}

static void
close_probe(gpointer data)
{
    const Probe *probe = data;

    if (probe->fd >= 0) {
        close(probe->fd);
    }
}

JsonArray *
sdn_probe_paths(const GArray *paths, GError **error)
{
    g_autoptr(GArray) probes = g_array_new(FALSE, FALSE, sizeof(Probe));
    g_autofree uint8_t *packet = g_malloc(PACKET_BYTES);
    uint16_t id = (uint16_t)g_random_int();

    g_array_set_clear_func(probes, close_probe);
    for (guint i = 0; i < paths->len; i++) {
        const SdnPath *path = &g_array_index(paths, SdnPath, i);
        int full = MIN(path->mtu + path->overhead, G_MAXUINT16);
        Probe probe = { path, .full = full, .limit = full };

        if (!open_probe(&probe, error)) {
            return NULL;
        }
        g_array_append_val(probes, probe);
    }
    for (int round = 0; round < ROUNDS_MAX; round++) {
        take_round(probes, round >= FULL_TRIES, id, packet);
    }
    JsonArray *rows = json_array_new();
    for (guint i = 0; i < probes->len; i++) {
        const Probe *probe = &g_array_index(probes, Probe, i);

        if (probe->passes < probe->full) {
            JsonObject *row = json_object_new();

            json_object_set_string_member(row, "zone", probe->path->zone->id);
            json_object_set_string_member(row, "peer", Q_IP_TEXT(&probe->path->peer));
            json_object_set_int_member(row, "mtu", probe->path->mtu);
            json_object_set_int_member(row, "works", MAX(probe->passes - probe->path->overhead, 0));
            json_array_add_object_element(rows, row);
        }
    }
    return rows;
}
