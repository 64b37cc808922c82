#include "netdev/netlink.h"
#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>

enum { RESPONSE_BYTES = 65536, MONITOR_BUFFER_BYTES = 4 << 20 };

struct Netlink {
    struct mnl_socket *socket;
    int bus;
    uint32_t sequence;
    int wait_ms; /* 0: no limit */
    _Alignas(struct nlmsghdr) char request[NETLINK_REQUEST_BYTES];
    _Alignas(struct nlmsghdr) char response[RESPONSE_BYTES];
};

Netlink *
netlink_new_timed(int wait_ms)
{
    Netlink *netlink = g_new(Netlink, 1);

    netlink->socket = NULL;
    netlink->bus = NETLINK_ROUTE;
    netlink->sequence = 0;
    netlink->wait_ms = wait_ms;
    return netlink;
}

Netlink *
netlink_new(void)
{
    return netlink_new_timed(0);
}

Netlink *
netlink_new_netfilter(void)
{
    Netlink *netlink = netlink_new();

    netlink->bus = NETLINK_NETFILTER;
    return netlink;
}

/* Returns: 0, or an errno value */
static int
open_socket(Netlink *netlink, GError **error)
{
    int on = 1;

    netlink->socket = mnl_socket_open2(netlink->bus, SOCK_CLOEXEC);
    if (netlink->socket == NULL || mnl_socket_bind(netlink->socket, 0, MNL_SOCKET_AUTOPID) < 0) {
        int code = errno;

        q_set_error_errno(error, code, "cannot open a netlink socket");
        g_clear_pointer(&netlink->socket, mnl_socket_close);
        return code;
    }
    mnl_socket_setsockopt(netlink->socket, NETLINK_CAP_ACK, &on, sizeof on);
    mnl_socket_setsockopt(netlink->socket, NETLINK_EXT_ACK, &on, sizeof on);
    if (netlink->wait_ms > 0) {
        struct timeval wait = { netlink->wait_ms / 1000, netlink->wait_ms % 1000 * 1000L };

        setsockopt(mnl_socket_get_fd(netlink->socket), SOL_SOCKET, SO_RCVTIMEO, &wait, sizeof wait);
    }
    return 0;
}

Netlink *
netlink_open(GError **error)
{
    g_autoptr(Netlink) netlink = netlink_new();

    return open_socket(netlink, error) == 0 ? g_steal_pointer(&netlink) : NULL;
}

void
netlink_close(Netlink *netlink)
{
    if (netlink != NULL && netlink->socket != NULL) {
        mnl_socket_close(netlink->socket);
    }
    g_free(netlink);
}

struct nlmsghdr *
netlink_begin(Netlink *netlink, uint16_t type, uint16_t flags, size_t header_size, void *header)
{
    memset(netlink->request, 0, sizeof netlink->request);
    struct nlmsghdr *message = mnl_nlmsg_put_header(netlink->request);
    bool is_dump = (flags & NLM_F_DUMP) == NLM_F_DUMP;

    message->nlmsg_type = type;
    message->nlmsg_flags = NLM_F_REQUEST | flags | (is_dump ? 0 : NLM_F_ACK);
    message->nlmsg_seq = ++netlink->sequence;
    *(void **)header = mnl_nlmsg_put_extra_header(message, header_size);
    return message;
}

/* Both NLMSG_ERROR and NLMSG_DONE begin with a negative errno or 0. */
static int
outcome(const struct nlmsghdr *message, GError **error)
{
    int code = mnl_nlmsg_get_payload_len(message) >= sizeof(int)
                   ? -*(const int *)mnl_nlmsg_get_payload(message)
                   : 0;

    if (code == 0) {
        return 0;
    }
    NetlinkAttributes details = { 0 };
    if (message->nlmsg_type == NLMSG_ERROR && message->nlmsg_flags & NLM_F_CAPPED) {
        details = netlink_attributes(message, sizeof(struct nlmsgerr));
    }
    const char *why = netlink_string(details.at[NLMSGERR_ATTR_MSG]);
    q_set_error(error, Q_ERROR_IO, "%s", *why != '\0' ? why : g_strerror(code));
    return code;
}

int
netlink_run(Netlink *netlink, void (*each)(const struct nlmsghdr *message, gpointer data),
            gpointer data, GError **error)
{
    const struct nlmsghdr *request = (const struct nlmsghdr *)netlink->request;
    bool interrupted = false;
    int refusal = netlink->socket == NULL ? open_socket(netlink, error) : 0;

    if (refusal != 0) {
        return refusal;
    }
    ssize_t size = mnl_socket_sendto(netlink->socket, request, request->nlmsg_len);

    while (size >= 0 || errno == EINTR) {
        size = mnl_socket_recvfrom(netlink->socket, netlink->response, sizeof netlink->response);
        int left = (int)size;

        for (const struct nlmsghdr *message = (const struct nlmsghdr *)netlink->response;
             mnl_nlmsg_ok(message, left); message = mnl_nlmsg_next(message, &left)) {
            if (message->nlmsg_seq != netlink->sequence) {
                continue;
            }
            interrupted = interrupted || message->nlmsg_flags & NLM_F_DUMP_INTR;
            if (message->nlmsg_type != NLMSG_ERROR && message->nlmsg_type != NLMSG_DONE) {
                if (each != NULL) {
                    each(message, data);
                }
            } else if (interrupted) {
                q_set_error(error, Q_ERROR_BUSY, "the network devices keep changing");
                return EINTR;
            } else {
                return outcome(message, error);
            }
        }
    }
    int code = errno;
    q_set_error_errno(error, code, "netlink");
    return code;
}

/* ------------------------------------------------------------------ notifications */

struct mnl_socket *
netlink_monitor_open(unsigned groups, GError **error)
{
    struct mnl_socket *monitor = mnl_socket_open2(NETLINK_ROUTE, SOCK_CLOEXEC | SOCK_NONBLOCK);
    int size = MONITOR_BUFFER_BYTES;

    if (monitor == NULL || mnl_socket_bind(monitor, groups, MNL_SOCKET_AUTOPID) < 0) {
        q_set_error_errno(error, errno, "cannot watch the network devices");
        g_clear_pointer(&monitor, mnl_socket_close);
        return NULL;
    }
    /* If this fails, the socket only overflows sooner. */
    setsockopt(mnl_socket_get_fd(monitor), SOL_SOCKET, SO_RCVBUFFORCE, &size, sizeof size);
    return monitor;
}

bool
netlink_monitor_read(struct mnl_socket *monitor,
                     void (*each)(const struct nlmsghdr *message, gpointer data), gpointer data)
{
    g_autofree void *buffer = g_malloc(RESPONSE_BYTES);
    bool complete = true;

    for (;;) {
        int left = (int)mnl_socket_recvfrom(monitor, buffer, RESPONSE_BYTES);

        if (left < 0 && (errno == ENOBUFS || errno == ENOSPC)) {
            complete = false;
        } else if (left < 0 && errno != EINTR) {
            return complete;
        }
        for (const struct nlmsghdr *message = buffer; mnl_nlmsg_ok(message, left);
             message = mnl_nlmsg_next(message, &left)) {
            each(message, data);
        }
    }
}

/* ------------------------------------------------------------------ attributes */

static int
collect(const struct nlattr *attribute, void *data)
{
    NetlinkAttributes *attributes = data;

    if (mnl_attr_get_type(attribute) < NETLINK_ATTRIBUTES) {
        attributes->at[mnl_attr_get_type(attribute)] = attribute;
    }
    return MNL_CB_OK;
}

NetlinkAttributes
netlink_attributes(const struct nlmsghdr *message, size_t header_size)
{
    NetlinkAttributes attributes = { 0 };

    mnl_attr_parse(message, (unsigned)header_size, collect, &attributes);
    return attributes;
}

NetlinkAttributes
netlink_payload(const void *payload, size_t length)
{
    NetlinkAttributes attributes = { 0 };

    mnl_attr_parse_payload(payload, length, collect, &attributes);
    return attributes;
}

NetlinkAttributes
netlink_nested(const struct nlattr *nest)
{
    return nest != NULL
               ? netlink_payload(mnl_attr_get_payload(nest), mnl_attr_get_payload_len(nest))
               : (NetlinkAttributes){ 0 };
}

uint32_t
netlink_number(const struct nlattr *attribute)
{
    switch (attribute != NULL ? mnl_attr_get_payload_len(attribute) : 0) {
    case sizeof(uint8_t):
        return mnl_attr_get_u8(attribute);
    case sizeof(uint16_t):
        return mnl_attr_get_u16(attribute);
    case sizeof(uint32_t):
        return mnl_attr_get_u32(attribute);
    default:
        return 0;
    }
}

const char *
netlink_string(const struct nlattr *attribute)
{
    return attribute != NULL && mnl_attr_validate(attribute, MNL_TYPE_NUL_STRING) == 0
               ? mnl_attr_get_str(attribute)
               : "";
}

QIp
netlink_ip(const struct nlattr *attribute)
{
    size_t length = attribute != NULL ? mnl_attr_get_payload_len(attribute) : 0;
    QIp address = { .family = length == 4 ? 4 : length == sizeof address.bytes ? 6 : 0 };

    if (address.family != 0) {
        memcpy(address.bytes, mnl_attr_get_payload(attribute), length);
    }
    return address;
}

void
netlink_put_ip(struct nlmsghdr *message, uint16_t type, const QIp *address)
{
    mnl_attr_put(message, type, (size_t)q_ip_bits(address) / 8, address->bytes);
}
