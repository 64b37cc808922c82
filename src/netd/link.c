#include "netd/link.h"
#include <errno.h>
#include <fcntl.h>
#include <libmnl/libmnl.h>
#include <linux/if_link.h>
#include <linux/rtnetlink.h>
#include <linux/veth.h>
#include <net/if.h>
#include <string.h>
#include "sys/file.h"

enum { REQUEST_BYTES = 1024, RESPONSE_BYTES = 32768, DUMP_TRIES = 10, VALUE_BYTES = 64 };

typedef union {
    struct nlmsghdr header;
    char bytes[REQUEST_BYTES];
} Request;

/* ------------------------------------------------------------------ requests */

static struct ifinfomsg *
begin_request(Request *request, uint16_t type, uint16_t flags, const char *name)
{
    struct nlmsghdr *header = mnl_nlmsg_put_header(memset(request, 0, sizeof *request));
    struct ifinfomsg *link = mnl_nlmsg_put_extra_header(header, sizeof *link);

    header->nlmsg_type = type;
    header->nlmsg_flags = NLM_F_REQUEST | flags;
    if (name != NULL) {
        mnl_attr_put_strz(header, IFLA_IFNAME, name);
    }
    return link;
}

/* Returns: 0, or an errno value */
static int
send_request(const Request *request, mnl_cb_t on_message, gpointer data)
{
    struct mnl_socket *socket = mnl_socket_open2(NETLINK_ROUTE, SOCK_CLOEXEC);
    g_autofree char *response = g_malloc(RESPONSE_BYTES);

    if (socket == NULL) {
        return errno;
    }
    int state = mnl_socket_sendto(socket, request, request->header.nlmsg_len) < 0 ? MNL_CB_ERROR
                                                                                  : MNL_CB_OK;
    while (state == MNL_CB_OK) {
        ssize_t length = mnl_socket_recvfrom(socket, response, RESPONSE_BYTES);

        if (length >= 0) {
            state = mnl_cb_run(response, (size_t)length, 0, 0, on_message, data);
        } else if (errno != EINTR) {
            state = MNL_CB_ERROR;
        }
    }
    int reason = state == MNL_CB_ERROR ? errno : 0;
    mnl_socket_close(socket);
    return reason;
}

static bool
run_request(const Request *request, const char *verb, const char *name, GError **error)
{
    int reason = send_request(request, NULL, NULL);

    return reason == 0
           || q_set_error_errno(error, reason, "cannot %s network device '%s'", verb, name);
}

/* IFLA_LINKINFO with the options of one kind of device or port. */
typedef struct {
    struct nlattr *info, *data;
} Options;

static Options
begin_options(Request *request, const char *kind, uint16_t data_type)
{
    Options options = { .info = mnl_attr_nest_start(&request->header, IFLA_LINKINFO) };

    if (kind != NULL) {
        mnl_attr_put_strz(&request->header, IFLA_INFO_KIND, kind);
    }
    options.data = mnl_attr_nest_start(&request->header, data_type);
    return options;
}

static void
end_options(Request *request, Options options)
{
    mnl_attr_nest_end(&request->header, options.data);
    mnl_attr_nest_end(&request->header, options.info);
}

/* ------------------------------------------------------------------ changes */

bool
netd_link_add_bridge(const char *name, uint32_t group, GError **error)
{
    Request request;

    begin_request(&request, RTM_NEWLINK, NLM_F_ACK | NLM_F_CREATE | NLM_F_EXCL, name);
    mnl_attr_put_u32(&request.header, IFLA_GROUP, group);
    Options options = begin_options(&request, "bridge", IFLA_INFO_DATA);
    mnl_attr_put_u8(&request.header, IFLA_BR_MCAST_SNOOPING, 0);
    end_options(&request, options);
    return run_request(&request, "create", name, error);
}

bool
netd_link_add_veth(const char *name, const char *peer, GError **error)
{
    Request request;

    begin_request(&request, RTM_NEWLINK, NLM_F_ACK | NLM_F_CREATE | NLM_F_EXCL, name);
    Options options = begin_options(&request, "veth", IFLA_INFO_DATA);
    struct nlattr *other = mnl_attr_nest_start(&request.header, VETH_INFO_PEER);
    mnl_nlmsg_put_extra_header(&request.header, sizeof(struct ifinfomsg));
    mnl_attr_put_strz(&request.header, IFLA_IFNAME, peer);
    mnl_attr_nest_end(&request.header, other);
    end_options(&request, options);
    return run_request(&request, "create", name, error);
}

bool
netd_link_delete(const char *name, GError **error)
{
    Request request;

    begin_request(&request, RTM_DELLINK, NLM_F_ACK, name);
    int reason = send_request(&request, NULL, NULL);
    return reason == 0 || reason == ENODEV
           || q_set_error_errno(error, reason, "cannot delete network device '%s'", name);
}

bool
netd_link_set(const char *name, const NetdLinkChange *change, GError **error)
{
    Request request;
    struct ifinfomsg *link = begin_request(&request, RTM_SETLINK, NLM_F_ACK, name);
    bool joins = change->master != NULL && change->master[0] != '\0';
    unsigned master = joins ? if_nametoindex(change->master) : 0;

    link->ifi_flags = change->add_flags | (change->state == NETD_LINK_UP ? IFF_UP : 0);
    link->ifi_change = change->add_flags | (change->state != NETD_LINK_KEEP ? IFF_UP : 0);
    if (change->mac != NULL) {
        mnl_attr_put(&request.header, IFLA_ADDRESS, 6, change->mac);
    }
    if (change->mtu != 0) {
        mnl_attr_put_u32(&request.header, IFLA_MTU, (uint32_t)change->mtu);
    }
    if (change->group != NULL) {
        mnl_attr_put_u32(&request.header, IFLA_GROUP, *change->group);
    }
    if (change->alias != NULL) {
        mnl_attr_put(&request.header, IFLA_IFALIAS, strnlen(change->alias, NETD_LINK_ALIAS_MAX - 1),
                     change->alias);
    }
    if (change->master != NULL) {
        mnl_attr_put_u32(&request.header, IFLA_MASTER, master);
    }
    if (!joins) {
        return run_request(&request, "configure", name, error);
    }
    int reason = master != 0 ? send_request(&request, NULL, NULL) : ENODEV;
    return reason == 0
           || q_set_error_errno(error, reason, "network port '%s' cannot join bridge '%s'", name,
                                change->master);
}

bool
netd_link_stop_learning(const char *port, GError **error)
{
    Request request;

    begin_request(&request, RTM_NEWLINK, NLM_F_ACK, port);
    Options options = begin_options(&request, NULL, IFLA_INFO_SLAVE_DATA);
    mnl_attr_put_u8(&request.header, IFLA_BRPORT_LEARNING, 0);
    end_options(&request, options);
    return run_request(&request, "configure", port, error);
}

bool
netd_link_call_netfilter(const char *bridge, bool on, GError **error)
{
    Request request;

    begin_request(&request, RTM_NEWLINK, NLM_F_ACK, bridge);
    Options options = begin_options(&request, "bridge", IFLA_INFO_DATA);
    mnl_attr_put_u8(&request.header, IFLA_BR_NF_CALL_IPTABLES, on);
    mnl_attr_put_u8(&request.header, IFLA_BR_NF_CALL_IP6TABLES, on);
    end_options(&request, options);
    return run_request(&request, "configure", bridge, error);
}

/* ------------------------------------------------------------------ reading */

static void
copy_text(char *text, size_t size, const struct nlattr *attribute)
{
    g_snprintf(text, size, "%.*s", (int)mnl_attr_get_payload_len(attribute),
               (const char *)mnl_attr_get_payload(attribute));
}

static int
on_bridge_option(const struct nlattr *attribute, void *data)
{
    NetdLink *link = data;
    uint16_t type = mnl_attr_get_type(attribute);

    if (type == IFLA_BR_NF_CALL_IPTABLES) {
        link->calls_netfilter = mnl_attr_get_u8(attribute) != 0;
    } else if (type == IFLA_BR_NF_CALL_IP6TABLES) { /* follows the other */
        link->calls_netfilter = link->calls_netfilter && mnl_attr_get_u8(attribute) != 0;
    }
    return MNL_CB_OK;
}

static int
on_link_info(const struct nlattr *attribute, void *data)
{
    NetdLink *link = data;

    if (mnl_attr_get_type(attribute) == IFLA_INFO_KIND) {
        link->is_bridge = strcmp(mnl_attr_get_str(attribute), "bridge") == 0;
    } else if (mnl_attr_get_type(attribute) == IFLA_INFO_DATA && link->is_bridge) {
        mnl_attr_parse_nested(attribute, on_bridge_option, link);
    }
    return MNL_CB_OK;
}

static int
on_link_attribute(const struct nlattr *attribute, void *data)
{
    NetdLink *link = data;

    switch (mnl_attr_get_type(attribute)) {
    case IFLA_IFNAME:
        copy_text(link->name, sizeof link->name, attribute);
        break;
    case IFLA_IFALIAS:
        copy_text(link->alias, sizeof link->alias, attribute);
        break;
    case IFLA_ADDRESS:
        memcpy(link->mac, mnl_attr_get_payload(attribute),
               MIN(sizeof link->mac, mnl_attr_get_payload_len(attribute)));
        break;
    case IFLA_GROUP:
        link->group = mnl_attr_get_u32(attribute);
        break;
    case IFLA_LINKINFO:
        mnl_attr_parse_nested(attribute, on_link_info, link);
        break;
    default:
        break;
    }
    return MNL_CB_OK;
}

bool
netd_link_parse(const struct nlmsghdr *message, NetdLink *link)
{
    const struct ifinfomsg *header = mnl_nlmsg_get_payload(message);

    if ((message->nlmsg_type != RTM_NEWLINK && message->nlmsg_type != RTM_DELLINK)
        || header->ifi_family != AF_UNSPEC) {
        return false;
    }
    *link = (NetdLink){ .index = header->ifi_index };
    mnl_attr_parse(message, sizeof *header, on_link_attribute, link);
    return true;
}

static int
on_link(const struct nlmsghdr *message, void *links)
{
    NetdLink link;

    if (netd_link_parse(message, &link)) {
        g_array_append_val(links, link);
    }
    return MNL_CB_OK;
}

GArray *
netd_links_read(GError **error)
{
    g_autoptr(GArray) links = g_array_new(FALSE, FALSE, sizeof(NetdLink));
    Request request;
    int reason = EINTR; /* devices came or went during the dump */

    begin_request(&request, RTM_GETLINK, NLM_F_DUMP, NULL);
    mnl_attr_put_u32(&request.header, IFLA_EXT_MASK, RTEXT_FILTER_SKIP_STATS);
    for (int tries = 0; reason == EINTR && tries < DUMP_TRIES; tries++) {
        g_array_set_size(links, 0);
        reason = send_request(&request, on_link, links);
    }
    if (reason != 0) {
        q_set_error_errno(error, reason, "cannot list the network devices");
        return NULL;
    }
    return g_steal_pointer(&links);
}

/* ------------------------------------------------------------------ sysctl */

bool
netd_sysctl_set(const char *name, int64_t value, GError **error)
{
    g_autofree char *path = g_strconcat("/proc/sys/", name, NULL);
    g_autofree char *present = q_file_read(path, VALUE_BYTES, NULL, error);
    g_autofree char *text = g_strdup_printf("%" G_GINT64_FORMAT "\n", value);

    if (present == NULL || strcmp(present, text) == 0) {
        return present != NULL;
    }
    int fd = open(path, O_WRONLY | O_CLOEXEC);
    bool written = fd >= 0 && write(fd, text, strlen(text)) >= 0;
    int reason = errno;
    if (fd >= 0) {
        close(fd);
    }
    return written
           || q_set_error_errno(error, reason, "cannot set %s to %" G_GINT64_FORMAT, path, value);
}
