#include "ha/storage_block.h"
#include <arpa/inet.h>
#include <errno.h>
#include <linux/filter.h>
#include <linux/if_ether.h>
#include <linux/if_packet.h>
#include <linux/pkt_cls.h>
#include <linux/pkt_sched.h>
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>
#include "witness/port.h"

enum {
    FILTER_PRIORITY = 1,
    FILTER_HANDLE = 0x5155,
    REPLY_WAIT_MS = 500,
    API_PORT = 8006,
    SSH_PORT = 22,
    NFS_PORT = 2049,
    IPSEC_PORT = 4500,
};

struct StorageBlock {
    GHashTable *devices; /* the indexes of those that got the filter (a set) */
};

/* ------------------------------------------------------------------ the filter */

/* The position of each instruction, so that jumps can name their targets. */
enum {
    TYPE,
    TYPE_IS_OWN,
    PROTOCOL,
    IS_IPV4,
    IPV4_LENGTH,
    IPV4_NEXT,
    IPV4_DONE,
    IS_IPV6,
    IPV6_LENGTH,
    IPV6_NEXT,
    IS_ICMP,
    IS_ICMPV6,
    IS_UDP,
    UDP_TO,
    UDP_IS_NFS,
    UDP_IS_IPSEC,
    IS_TCP,
    TCP_FROM,
    FROM_SSH,
    FROM_API,
    TCP_TO,
    TO_API,
    TO_WITNESS,
    DROP,
    PASS,
    INSTRUCTIONS,
};

#define DO(at, code, value) [at] = BPF_STMT(code, (uint32_t)(value))
#define IF(at, value, yes, no)                                                                     \
    [at] = BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, value, (yes) - (at)-1, (no) - (at)-1)

/* clang-format off */
static const struct sock_filter program[INSTRUCTIONS] = {
    DO(TYPE,         BPF_LD | BPF_W | BPF_ABS, SKF_AD_OFF + SKF_AD_PKTTYPE),
    IF(TYPE_IS_OWN,  PACKET_HOST, PROTOCOL, PASS),
    DO(PROTOCOL,     BPF_LD | BPF_W | BPF_ABS, SKF_AD_OFF + SKF_AD_PROTOCOL),
    IF(IS_IPV4,      ETH_P_IP, IPV4_LENGTH, IS_IPV6),
    DO(IPV4_LENGTH,  BPF_LDX | BPF_B | BPF_MSH, SKF_NET_OFF),
    DO(IPV4_NEXT,    BPF_LD | BPF_B | BPF_ABS, SKF_NET_OFF + 9),
    DO(IPV4_DONE,    BPF_JMP | BPF_JA, IS_ICMP - IPV4_DONE - 1),
    IF(IS_IPV6,      ETH_P_IPV6, IPV6_LENGTH, PASS),
    DO(IPV6_LENGTH,  BPF_LDX | BPF_IMM, 40),
    DO(IPV6_NEXT,    BPF_LD | BPF_B | BPF_ABS, SKF_NET_OFF + 6),
    IF(IS_ICMP,      IPPROTO_ICMP, PASS, IS_ICMPV6),
    IF(IS_ICMPV6,    IPPROTO_ICMPV6, PASS, IS_UDP),
    IF(IS_UDP,       IPPROTO_UDP, UDP_TO, IS_TCP),
    DO(UDP_TO,       BPF_LD | BPF_H | BPF_IND, SKF_NET_OFF + 2),
    IF(UDP_IS_NFS,   NFS_PORT, DROP, UDP_IS_IPSEC),
    IF(UDP_IS_IPSEC, IPSEC_PORT, DROP, PASS),
    IF(IS_TCP,       IPPROTO_TCP, TCP_FROM, DROP),
    DO(TCP_FROM,     BPF_LD | BPF_H | BPF_IND, SKF_NET_OFF),
    IF(FROM_SSH,     SSH_PORT, PASS, FROM_API),
    IF(FROM_API,     API_PORT, PASS, TCP_TO),
    DO(TCP_TO,       BPF_LD | BPF_H | BPF_IND, SKF_NET_OFF + 2),
    IF(TO_API,       API_PORT, PASS, TO_WITNESS),
    IF(TO_WITNESS,   WITNESS_PORT, PASS, DROP),
    DO(DROP,         BPF_RET | BPF_K, TC_ACT_SHOT),
    DO(PASS,         BPF_RET | BPF_K, TC_ACT_UNSPEC),
};
/* clang-format on */

/* ------------------------------------------------------------------ netlink */

typedef struct {
    struct nlmsghdr header;
    struct tcmsg tc;
    char attributes[512];
} Request;

static struct rtattr *
add_attribute(Request *request, int type, const void *data, size_t length)
{
    struct rtattr *attribute = (struct rtattr *)((char *)request + request->header.nlmsg_len);

    *attribute = (struct rtattr){ .rta_len = RTA_LENGTH(length), .rta_type = type };
    if (length > 0) {
        memcpy(RTA_DATA(attribute), data, length);
    }
    request->header.nlmsg_len += RTA_SPACE(length);
    return attribute;
}

static void
begin_request(Request *request, int type, int flags, guint device, const char *kind)
{
    bool is_qdisc = type == RTM_NEWQDISC;

    *request = (Request){
        .header = { .nlmsg_len = NLMSG_LENGTH(sizeof(struct tcmsg)),
                    .nlmsg_type = type,
                    .nlmsg_flags = NLM_F_REQUEST | NLM_F_ACK | flags },
        .tc = { .tcm_ifindex = (int)device,
                .tcm_handle = is_qdisc ? TC_H_MAKE(TC_H_CLSACT, 0) : FILTER_HANDLE,
                .tcm_parent = is_qdisc ? TC_H_CLSACT : TC_H_MAKE(TC_H_CLSACT, TC_H_MIN_EGRESS),
                .tcm_info = is_qdisc ? 0 : TC_H_MAKE(FILTER_PRIORITY << 16, htons(ETH_P_ALL)) },
    };
    add_attribute(request, TCA_KIND, kind, strlen(kind) + 1);
}

static int
read_result(int fd)
{
    struct nlmsghdr reply[256];

    for (;;) {
        ssize_t length = recv(fd, reply, sizeof reply, 0);

        if (length < 0 && errno != EINTR) {
            return errno;
        }
        for (struct nlmsghdr *header = reply; length > 0 && NLMSG_OK(header, length);
             header = NLMSG_NEXT(header, length)) {
            if (header->nlmsg_type == NLMSG_ERROR) {
                return -((const struct nlmsgerr *)NLMSG_DATA(header))->error;
            }
        }
    }
}

/* Returns: 0, or an errno value */
static int
call(const Request *request)
{
    struct timeval wait = { .tv_usec = REPLY_WAIT_MS * 1000L };
    int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE);

    if (fd < 0) {
        return errno;
    }
    setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &wait, sizeof wait);
    int result = send(fd, request, request->header.nlmsg_len, 0) < 0 ? errno : read_result(fd);
    close(fd);
    return result;
}

static int
call_filter(int type, guint device)
{
    Request request;

    begin_request(&request, type, 0, device, "bpf");
    return call(&request);
}

/* The first request fails on a device with an `ingress` qdisc, which has no egress hook. */
static int
add_filter(guint device)
{
    uint16_t count = INSTRUCTIONS;
    uint32_t flags = TCA_BPF_FLAG_ACT_DIRECT;
    Request request;

    begin_request(&request, RTM_NEWQDISC, NLM_F_CREATE, device, "clsact");
    int result = call(&request);
    if (result != 0) {
        return result;
    }
    begin_request(&request, RTM_NEWTFILTER, NLM_F_CREATE, device, "bpf");
    struct rtattr *options = add_attribute(&request, TCA_OPTIONS, NULL, 0);
    add_attribute(&request, TCA_BPF_OPS_LEN, &count, sizeof count);
    add_attribute(&request, TCA_BPF_OPS, program, sizeof program);
    add_attribute(&request, TCA_BPF_FLAGS, &flags, sizeof flags);
    options->rta_len = (char *)&request + request.header.nlmsg_len - (char *)options;
    return call(&request);
}

/* ------------------------------------------------------------------ all devices */

typedef bool (*DeviceFunc)(StorageBlock *block, const struct if_nameindex *device, GError **error);

/* The host reaches a VM's port only through a bridge, which has the filter. */
static bool
needs_filter(const char *name)
{
    return strcmp(name, "lo") != 0 && !g_str_has_prefix(name, "ifb")
           && !g_str_has_prefix(name, "fwbr") && !g_str_has_prefix(name, "fwln")
           && !g_str_has_prefix(name, "fwpr")
           && !(g_str_has_prefix(name, "tap") && strchr(name, 'i') != NULL);
}

static bool
for_each_device(StorageBlock *block, DeviceFunc func, GError **error)
{
    struct if_nameindex *devices = if_nameindex();
    bool ok = true;

    if (devices == NULL) {
        return q_set_error_errno(error, errno, "cannot list the network devices");
    }
    for (const struct if_nameindex *device = devices; ok && device->if_index != 0; device++) {
        ok = !needs_filter(device->if_name) || func(block, device, error);
    }
    if_freenameindex(devices);
    return ok;
}

static bool
install_on(StorageBlock *block, const struct if_nameindex *device, GError **error)
{
    int result = add_filter(device->if_index);

    if (result == 0) {
        g_hash_table_add(block->devices, GUINT_TO_POINTER(device->if_index));
    }
    return result == 0 || result == ENODEV
           || q_set_error_errno(error, result, "cannot add a tc filter to '%s'", device->if_name);
}

static bool
verify_on(StorageBlock *block, const struct if_nameindex *device, GError **error)
{
    if (!g_hash_table_contains(block->devices, GUINT_TO_POINTER(device->if_index))) {
        return install_on(block, device, error);
    }
    int result = call_filter(RTM_GETTFILTER, device->if_index);
    if (result == 0 || result == ENODEV) {
        return true;
    }
    add_filter(device->if_index); /* limits the damage until the reset */
    return q_set_error(error, Q_ERROR_IO, "the tc filter of '%s' was removed", device->if_name);
}

static bool
lift_on(StorageBlock *block, const struct if_nameindex *device, GError **error)
{
    int result = call_filter(RTM_DELTFILTER, device->if_index);

    return result == 0 || call_filter(RTM_GETTFILTER, device->if_index) != 0
           || q_set_error_errno(error, result, "cannot remove the tc filter of '%s'",
                                device->if_name);
}

bool
storage_block_install(StorageBlock *block, GError **error)
{
    return for_each_device(block, install_on, error);
}

bool
storage_block_verify(StorageBlock *block, GError **error)
{
    return for_each_device(block, verify_on, error);
}

bool
storage_block_lift(StorageBlock *block, GError **error)
{
    g_hash_table_remove_all(block->devices);
    return for_each_device(block, lift_on, error);
}

StorageBlock *
storage_block_new(void)
{
    StorageBlock *block = g_new0(StorageBlock, 1);

    block->devices = g_hash_table_new(NULL, NULL);
    return block;
}

void
storage_block_free(StorageBlock *block)
{
    if (block != NULL) {
        g_hash_table_unref(block->devices);
        g_free(block);
    }
}
