#include "netdev/tc.h"
#include <arpa/inet.h>
#include <errno.h>
#include <linux/if_ether.h>
#include <linux/pkt_cls.h>
#include <linux/pkt_sched.h>
#include <linux/rtnetlink.h>
#include "netdev/netlink.h"

enum { RESPONSE_WAIT_MS = 500 };

static struct nlmsghdr *
begin(Netlink *netlink, uint16_t type, uint16_t flags, struct tcmsg target, const char *kind)
{
    struct tcmsg *header;
    struct nlmsghdr *message = netlink_begin(netlink, type, flags, sizeof *header, &header);

    *header = target;
    mnl_attr_put_strz(message, TCA_KIND, kind);
    return message;
}

/* ------------------------------------------------------------------ filters */

static struct nlmsghdr *
begin_filter(Netlink *netlink, uint16_t type, int index, NetdevFilterId id)
{
    struct tcmsg target = { .tcm_ifindex = index,
                            .tcm_handle = id.handle,
                            .tcm_parent = TC_H_MAKE(TC_H_CLSACT, TC_H_MIN_EGRESS),
                            .tcm_info = TC_H_MAKE((uint32_t)id.priority << 16, htons(ETH_P_ALL)) };

    return begin(netlink, type, type == RTM_NEWTFILTER ? NLM_F_CREATE : 0, target, "bpf");
}

/* @classic: (nullable): otherwise @ebpf counts */
static int
add_filter(int index, NetdevFilterId id, const struct sock_fprog *classic, int ebpf)
{
    g_autoptr(Netlink) netlink = netlink_new_timed(RESPONSE_WAIT_MS);
    struct tcmsg qdisc = { .tcm_ifindex = index,
                           .tcm_handle = TC_H_MAKE(TC_H_CLSACT, 0),
                           .tcm_parent = TC_H_CLSACT };

    begin(netlink, RTM_NEWQDISC, NLM_F_CREATE, qdisc, "clsact");
    int reason = netlink_run(netlink, NULL, NULL, NULL);
    if (reason != 0) {
        return reason;
    }
    struct nlmsghdr *message = begin_filter(netlink, RTM_NEWTFILTER, index, id);
    struct nlattr *options = mnl_attr_nest_start(message, TCA_OPTIONS);

    mnl_attr_put_u32(message, TCA_BPF_FLAGS, TCA_BPF_FLAG_ACT_DIRECT);
    if (classic == NULL) {
        mnl_attr_put_u32(message, TCA_BPF_FD, (uint32_t)ebpf);
        mnl_attr_put_strz(message, TCA_BPF_NAME, "quorate");
    } else {
        mnl_attr_put_u16(message, TCA_BPF_OPS_LEN, classic->len);
        if (!mnl_attr_put_check(message, NETLINK_REQUEST_BYTES, TCA_BPF_OPS,
                                classic->len * sizeof *classic->filter, classic->filter)) {
            return E2BIG;
        }
    }
    mnl_attr_nest_end(message, options);
    return netlink_run(netlink, NULL, NULL, NULL);
}

int
netdev_filter_add_classic(int index, NetdevFilterId id, const struct sock_filter *program,
                          uint16_t length)
{
    return add_filter(index, id, &(struct sock_fprog){ length, (struct sock_filter *)program }, -1);
}

int
netdev_filter_add_ebpf(int index, NetdevFilterId id, int program)
{
    return add_filter(index, id, NULL, program);
}

static int
call_filter(uint16_t type, int index, NetdevFilterId id)
{
    g_autoptr(Netlink) netlink = netlink_new_timed(RESPONSE_WAIT_MS);

    begin_filter(netlink, type, index, id);
    return netlink_run(netlink, NULL, NULL, NULL);
}

int
netdev_filter_find(int index, NetdevFilterId id)
{
    return call_filter(RTM_GETTFILTER, index, id);
}

int
netdev_filter_delete(int index, NetdevFilterId id)
{
    return call_filter(RTM_DELTFILTER, index, id);
}

/* ------------------------------------------------------------------ rates */

bool
netdev_rate_set(int index, uint64_t bytes_per_s, uint32_t burst_bytes, uint32_t latency_ms,
                GError **error)
{
    g_autoptr(Netlink) netlink = netlink_new();
    uint64_t queue_bytes = bytes_per_s / 1000 * latency_ms + burst_bytes;
    /* With a link layer, the kernel needs no rate table. */
    struct tc_tbf_qopt bucket = {
        .rate = { .linklayer = TC_LINKLAYER_ETHERNET,
                  .rate = (uint32_t)MIN(bytes_per_s, UINT32_MAX) },
        .limit = (uint32_t)MIN(queue_bytes, UINT32_MAX),
    };
    struct nlmsghdr *message =
        begin(netlink, RTM_NEWQDISC, NLM_F_CREATE | NLM_F_REPLACE,
              (struct tcmsg){ .tcm_ifindex = index, .tcm_parent = TC_H_ROOT }, "tbf");
    struct nlattr *options = mnl_attr_nest_start(message, TCA_OPTIONS);

    mnl_attr_put(message, TCA_TBF_PARMS, sizeof bucket, &bucket);
    mnl_attr_put_u32(message, TCA_TBF_BURST, burst_bytes);
    if (bytes_per_s > UINT32_MAX) {
        mnl_attr_put_u64(message, TCA_TBF_RATE64, bytes_per_s);
    }
    mnl_attr_nest_end(message, options);
    return netlink_run(netlink, NULL, NULL, error) == 0
           || q_prefix_error(error, "cannot add a tbf qdisc: ");
}

void
netdev_rate_remove(int index)
{
    g_autoptr(Netlink) netlink = netlink_new();

    begin(netlink, RTM_DELQDISC, 0, (struct tcmsg){ .tcm_ifindex = index, .tcm_parent = TC_H_ROOT },
          "tbf");
    netlink_run(netlink, NULL, NULL, NULL);
}
