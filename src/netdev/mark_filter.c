#include "netdev/mark_filter.h"
#include <arpa/inet.h>
#include <errno.h>
#include <linux/bpf.h>
#include <linux/if_ether.h>
#include <linux/pkt_cls.h>
#include <linux/pkt_sched.h>
#include <linux/rtnetlink.h>
#include <stddef.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>
#include "netdev/netlink.h"

enum { PRIORITY = 7166, HANDLE = 1 }; /* they tell this filter from those of other programs */

struct NetdevMarkFilter {
    int program;
};

NetdevMarkFilter *
netdev_mark_filter_new(uint32_t mark, GError **error)
{
    enum {
        RESULT = BPF_REG_0,
        FRAME = BPF_REG_1,
        VALUE = BPF_REG_2,
        BITS = BPF_REG_3,
        LOAD = BPF_LDX | BPF_MEM | BPF_W,
        MARK_AT = offsetof(struct __sk_buff, mark),
        INGRESS_AT = offsetof(struct __sk_buff, ingress_ifindex),
    };
    /* A frame that has not come in by any device is the kernel's own, such as a TCP reset. */
    /* clang-format off */
    const struct bpf_insn steps[] = {
        /* operation                    to      from   offset      constant */
        { BPF_ALU64 | BPF_MOV | BPF_K,  RESULT, 0,     0,          TC_ACT_UNSPEC },
        { LOAD,                         VALUE,  FRAME, INGRESS_AT, 0 },
        { BPF_JMP | BPF_JEQ | BPF_K,    VALUE,  0,     6,          0 },             /* to pass */
        { LOAD,                         VALUE,  FRAME, MARK_AT,    0 },
        { BPF_ALU64 | BPF_MOV | BPF_X,  BITS,   VALUE, 0,          0 },
        { BPF_ALU64 | BPF_AND | BPF_K,  BITS,   0,     0,          (int32_t)mark },
        { BPF_JMP | BPF_JNE | BPF_K,    BITS,   0,     3,          (int32_t)mark }, /* to drop */
        { BPF_ALU64 | BPF_XOR | BPF_K,  VALUE,  0,     0,          (int32_t)mark },
        { BPF_STX | BPF_MEM | BPF_W,    FRAME,  VALUE, MARK_AT,    0 },
        { BPF_JMP | BPF_EXIT,           0,      0,     0,          0 },             /* pass */
        { BPF_ALU64 | BPF_MOV | BPF_K,  RESULT, 0,     0,          TC_ACT_SHOT },   /* drop */
        { BPF_JMP | BPF_EXIT,           0,      0,     0,          0 },
    };
    /* clang-format on */
    union bpf_attr request;

    memset(&request, 0, sizeof request);
    request.prog_type = BPF_PROG_TYPE_SCHED_CLS;
    request.insns = (uintptr_t)steps;
    request.insn_cnt = G_N_ELEMENTS(steps);
    request.license = (uintptr_t) ""; /* it calls no kernel function that needs one */
    int program = (int)syscall(SYS_bpf, BPF_PROG_LOAD, &request, sizeof request);
    if (program < 0) {
        q_set_error_errno(error, errno, "cannot load an eBPF program");
        return NULL;
    }
    NetdevMarkFilter *filter = g_new0(NetdevMarkFilter, 1);
    filter->program = program;
    return filter;
}

void
netdev_mark_filter_free(NetdevMarkFilter *filter)
{
    if (filter != NULL) {
        close(filter->program);
        g_free(filter);
    }
}

/* Returns: 0, or an errno value */
static int
add_qdisc(Netlink *netlink, int index)
{
    struct tcmsg *header;
    struct nlmsghdr *message =
        netlink_begin(netlink, RTM_NEWQDISC, NLM_F_CREATE | NLM_F_EXCL, sizeof *header, &header);

    *header = (struct tcmsg){ .tcm_ifindex = index,
                              .tcm_handle = TC_H_MAKE(TC_H_CLSACT, 0),
                              .tcm_parent = TC_H_CLSACT };
    mnl_attr_put_strz(message, TCA_KIND, "clsact");
    int reason = netlink_run(netlink, NULL, NULL, NULL);
    return reason == EEXIST ? 0 : reason;
}

static struct nlmsghdr *
begin_filter(Netlink *netlink, uint16_t type, int index)
{
    struct tcmsg *header;
    struct nlmsghdr *message = netlink_begin(
        netlink, type, type == RTM_NEWTFILTER ? NLM_F_CREATE : 0, sizeof *header, &header);

    *header = (struct tcmsg){ .tcm_ifindex = index,
                              .tcm_handle = HANDLE,
                              .tcm_parent = TC_H_MAKE(TC_H_CLSACT, TC_H_MIN_EGRESS),
                              .tcm_info = TC_H_MAKE((uint32_t)PRIORITY << 16, htons(ETH_P_ALL)) };
    mnl_attr_put_strz(message, TCA_KIND, "bpf");
    return message;
}

bool
netdev_mark_filter_attach(const NetdevMarkFilter *filter, int index, GError **error)
{
    g_autoptr(Netlink) netlink = netlink_new();
    int reason = add_qdisc(netlink, index);

    if (reason == 0) {
        struct nlmsghdr *message = begin_filter(netlink, RTM_NEWTFILTER, index);
        struct nlattr *options = mnl_attr_nest_start(message, TCA_OPTIONS);

        mnl_attr_put_u32(message, TCA_BPF_FD, (uint32_t)filter->program);
        mnl_attr_put_strz(message, TCA_BPF_NAME, "quorate");
        mnl_attr_put_u32(message, TCA_BPF_FLAGS, TCA_BPF_FLAG_ACT_DIRECT);
        mnl_attr_nest_end(message, options);
        reason = netlink_run(netlink, NULL, NULL, NULL);
    }
    return reason == 0 || reason == ENODEV
           || q_set_error_errno(error, reason, "cannot add a tc filter (sch_ingress, cls_bpf)");
}

bool
netdev_mark_filter_detach(int index, GError **error)
{
    g_autoptr(Netlink) netlink = netlink_new();

    begin_filter(netlink, RTM_DELTFILTER, index);
    int reason = netlink_run(netlink, NULL, NULL, NULL);
    /* EINVAL: the device has no clsact qdisc. EOPNOTSUPP: the kernel has no tc filters. */
    return reason == 0 || reason == ENODEV || reason == ENOENT || reason == EINVAL
           || reason == EOPNOTSUPP || q_set_error_errno(error, reason, "cannot remove a tc filter");
}
