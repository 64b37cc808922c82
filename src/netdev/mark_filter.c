#include "netdev/mark_filter.h"
#include <errno.h>
#include <linux/bpf.h>
#include <linux/pkt_cls.h>
#include <stddef.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>
#include "netdev/tc.h"

static const NetdevFilterId filter_id = { .priority = 7166, .handle = 1 };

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

bool
netdev_mark_filter_attach(const NetdevMarkFilter *filter, int index, GError **error)
{
    int reason = netdev_filter_add_ebpf(index, filter_id, filter->program);

    return reason == 0 || reason == ENODEV
           || q_set_error_errno(error, reason, "cannot add a tc filter (sch_ingress, cls_bpf)");
}

bool
netdev_mark_filter_detach(int index, GError **error)
{
    int reason = netdev_filter_delete(index, filter_id);

    /* EINVAL: the device has no clsact qdisc. EOPNOTSUPP: the kernel has no tc filters. */
    return reason == 0 || reason == ENODEV || reason == ENOENT || reason == EINVAL
           || reason == EOPNOTSUPP || q_set_error_errno(error, reason, "cannot remove a tc filter");
}
