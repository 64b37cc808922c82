#include "ha/probe_path.h"
#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <unistd.h>
#include "base/flow.h"
#include "guest/device/port_check.h"
#include "guest/device/port_record.h"
#include "netd/firewall_client.h"
#include "netdev/interfaces_file.h"

/* Faults with which a port still passes a probe's small packets. */
#define HARMLESS_FAULTS (GUEST_PORT_SMALL_MTU | GUEST_PORT_NO_RATE)

typedef struct addrinfo AddressList;
G_DEFINE_AUTOPTR_CLEANUP_FUNC(AddressList, freeaddrinfo)

typedef union {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
} SocketAddress;

/* The addresses have the port 0, as a raw socket requires. Returns: (transfer full) (nullable) */
static AddressList *
resolve(const HaProbe *probe)
{
    const struct addrinfo hints = { .ai_socktype = SOCK_DGRAM };
    AddressList *found = NULL;

    return getaddrinfo(probe->address, NULL, &hints, &found) == 0 ? found : NULL;
}

/* Connecting a UDP socket looks up the route, and sends nothing. */
static bool
find_source(const AddressList *target, SocketAddress *source)
{
    int fd = socket(target->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    socklen_t length = sizeof *source;
    bool found = fd >= 0 && connect(fd, target->ai_addr, target->ai_addrlen) == 0
                 && getsockname(fd, &source->any, &length) == 0;

    if (fd >= 0) {
        close(fd);
    }
    return found;
}

bool
ha_probe_has_route(const HaProbe *probe)
{
    g_autoptr(AddressList) addresses = resolve(probe);
    SocketAddress source;

    for (const AddressList *target = addresses; target != NULL; target = target->ai_next) {
        if (find_source(target, &source)) {
            return true;
        }
    }
    return false;
}

bool
ha_probe_is_sent_from(const HaProbe *probe, GInetAddress *own)
{
    g_autoptr(AddressList) addresses = resolve(probe);
    SocketAddress source = { 0 };

    for (const AddressList *target = addresses; target != NULL; target = target->ai_next) {
        if (!find_source(target, &source)) {
            continue;
        }
        g_autoptr(GInetAddress) found =
            source.any.sa_family == AF_INET
                ? g_inet_address_new_from_bytes((const guint8 *)&source.v4.sin_addr,
                                                G_SOCKET_FAMILY_IPV4)
                : g_inet_address_new_from_bytes(source.v6.sin6_addr.s6_addr, G_SOCKET_FAMILY_IPV6);
        if (g_inet_address_equal(found, own)) {
            return true;
        }
    }
    return false;
}

/* ------------------------------------------------------------------ the VM's ports */

/* Which NIC has the probe's address is not known, so any of them counts. */
static char *
find_broken_port(uint32_t vmid)
{
    g_autofree char *pattern = g_strdup_printf("tap%ui*", vmid);
    g_autoptr(GPtrArray) taps = q_dir_names("/sys/class/net", pattern);
    g_autoptr(NetdevSnapshot) snapshot = taps->len > 0 ? netdev_snapshot_read(false, NULL) : NULL;

    for (guint i = 0; snapshot != NULL && i < taps->len; i++) {
        g_autoptr(GuestPortRecord) record = guest_port_record_read(taps->pdata[i]);
        unsigned faults = record != NULL && record->port != NULL
                              ? guest_port_check(record->port, snapshot) & ~HARMLESS_FAULTS
                              : 0;

        if (faults != 0) {
            return guest_port_fault_text(record->port, faults);
        }
    }
    return NULL;
}

/* ------------------------------------------------------------------ other programs' filters */

static uint32_t
add_words(uint32_t sum, const void *data, size_t length)
{
    const uint8_t *bytes = data;

    for (size_t i = 0; i + 1 < length; i += 2) {
        sum += (uint32_t)bytes[i] << 8 | bytes[i + 1];
    }
    return sum;
}

static uint32_t
add_address(uint32_t sum, const SocketAddress *address)
{
    return address->any.sa_family == AF_INET
               ? add_words(sum, &address->v4.sin_addr, sizeof address->v4.sin_addr)
               : add_words(sum, &address->v6.sin6_addr, sizeof address->v6.sin6_addr);
}

static struct tcphdr
make_syn(const SocketAddress *source, const SocketAddress *target, uint16_t port)
{
    struct tcphdr syn = { 0 };

    syn.th_sport = source->any.sa_family == AF_INET ? source->v4.sin_port : source->v6.sin6_port;
    syn.th_dport = htons(port);
    syn.th_seq = g_random_int();
    syn.th_off = sizeof syn / 4;
    syn.th_flags = TH_SYN;
    syn.th_win = htons(UINT16_MAX);

    uint32_t sum = add_address(add_address(IPPROTO_TCP + sizeof syn, source), target);
    sum = add_words(sum, &syn, sizeof syn);
    while (sum > UINT16_MAX) {
        sum = (sum >> 16) + (sum & UINT16_MAX);
    }
    syn.th_sum = htons((uint16_t)~sum);
    return syn;
}

/* connect() does not report that an output chain has dropped its SYN, but sendto() on a raw socket
 * fails with EPERM. This sends the same packet that way. If the guest responds, the kernel resets
 * the connection. */
static bool
is_dropped_on_output(const AddressList *target, uint16_t port)
{
    const int mark = FLOW_PROBE_MARK;
    SocketAddress source = { 0 }, destination = { 0 };

    if (!find_source(target, &source)) {
        return false;
    }
    memcpy(&destination, target->ai_addr, MIN(target->ai_addrlen, sizeof destination));
    struct tcphdr syn = make_syn(&source, &destination, port);
    int fd = socket(target->ai_family, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, IPPROTO_TCP);
    bool is_dropped = fd >= 0 && setsockopt(fd, SOL_SOCKET, SO_MARK, &mark, sizeof mark) == 0
                      && sendto(fd, &syn, sizeof syn, 0, target->ai_addr, target->ai_addrlen) < 0
                      && errno == EPERM;

    if (fd >= 0) {
        close(fd);
    }
    return is_dropped;
}

char *
ha_probe_obstacle(uint32_t vmid, const HaProbe *probe)
{
    if (access(INTERFACES_RECORD, F_OK) == 0) {
        return g_strdup("a change of this node's network is being checked");
    }
    char *port = find_broken_port(vmid);
    if (port != NULL) {
        return port;
    }
    g_autofree char *rule =
        netd_firewall_probe_obstacle(vmid, probe->address, (uint16_t)probe->port);
    if (rule != NULL) {
        return g_strconcat("it is ", rule, NULL);
    }
    g_autoptr(AddressList) addresses = resolve(probe);
    for (const AddressList *target = addresses; target != NULL; target = target->ai_next) {
        if (is_dropped_on_output(target, (uint16_t)probe->port)) {
            return g_strdup("it is dropped by an output rule of another program on this node");
        }
    }
    return NULL;
}
