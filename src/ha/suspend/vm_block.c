#include "ha/suspend/vm_block.h"
#include <errno.h>
#include <fcntl.h>
#include <linux/bpf.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>
#include "guest/qemu/gate.h"
#include "netdev/neighbors.h"

enum {
    PASS = 1,
    DROP = 2,         /* as congestion: TCP retries every 500 ms instead of backing off */
    SETTLE_US = 2000, /* for a packet that another CPU was sending when the program was attached */
};

static int
call_bpf(enum bpf_cmd command, union bpf_attr *attributes)
{
    return (int)syscall(SYS_bpf, command, attributes, sizeof *attributes);
}

static union bpf_attr
no_attributes(void)
{
    union bpf_attr attributes;

    memset(&attributes, 0, sizeof attributes); /* the kernel checks the unused bytes */
    return attributes;
}

static void
append(GArray *program, struct bpf_insn instruction)
{
    g_array_append_val(program, instruction);
}

static void
append_return(GArray *program, int verdict)
{
    append(program, (struct bpf_insn){ .code = BPF_ALU64 | BPF_MOV, .imm = verdict });
    append(program, (struct bpf_insn){ .code = BPF_JMP | BPF_EXIT });
}

/* Returns: the program's descriptor, or -1 with errno */
static int
load(const GArray *cgroups)
{
    g_autoptr(GArray) program = g_array_new(FALSE, FALSE, sizeof(struct bpf_insn));
    union bpf_attr attributes = no_attributes();

    append(program, (struct bpf_insn){ .code = BPF_JMP | BPF_CALL, .imm = BPF_FUNC_skb_cgroup_id });
    for (guint i = 0; i < cgroups->len; i++) {
        uint64_t id = g_array_index(cgroups, uint64_t, i);

        /* r1 = id; if (r0 == r1) return DROP; */
        append(program,
               (struct bpf_insn){ .code = BPF_LD | BPF_DW, .dst_reg = 1, .imm = (int32_t)id });
        append(program, (struct bpf_insn){ .imm = (int32_t)(id >> 32) });
        append(program,
               (struct bpf_insn){ .code = BPF_JMP | BPF_JNE | BPF_X, .src_reg = 1, .off = 2 });
        append_return(program, DROP);
    }
    append_return(program, PASS);
    attributes.prog_type = BPF_PROG_TYPE_CGROUP_SKB;
    attributes.expected_attach_type = BPF_CGROUP_INET_EGRESS;
    attributes.insns = (uintptr_t)program->data;
    attributes.insn_cnt = program->len;
    attributes.license = (uintptr_t) "";
    g_strlcpy(attributes.prog_name, "quorate_block", sizeof attributes.prog_name);
    return call_bpf(BPF_PROG_LOAD, &attributes);
}

static int
open_gates(GError **error)
{
    g_autofree char *root = gate_root(error);
    int fd = root != NULL ? open(root, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;

    if (root != NULL && fd < 0) {
        q_set_error_errno(error, errno, "cannot open %s", root);
    }
    return fd;
}

/* @program: -1 detaches. Returns: 0, or an errno value */
static int
attach(int gates, int program)
{
    union bpf_attr attributes = no_attributes();

    attributes.target_fd = gates;
    attributes.attach_bpf_fd = program;
    attributes.attach_type = BPF_CGROUP_INET_EGRESS;
    return call_bpf(program >= 0 ? BPF_PROG_ATTACH : BPF_PROG_DETACH, &attributes) < 0 ? errno : 0;
}

/* Returns: 0 if none is attached */
static uint32_t
attached_id(int gates)
{
    union bpf_attr attributes = no_attributes();
    uint32_t id = 0;

    attributes.query.target_fd = gates;
    attributes.query.attach_type = BPF_CGROUP_INET_EGRESS;
    attributes.query.prog_ids = (uintptr_t)&id;
    attributes.query.prog_cnt = 1;
    return call_bpf(BPF_PROG_QUERY, &attributes) == 0 ? id : 0;
}

bool
vm_block_install(const GArray *cgroups, uint32_t *id, GError **error)
{
    int gates = open_gates(error);

    if (gates < 0) {
        return false;
    }
    int program = load(cgroups);
    int result = program < 0 ? errno : attach(gates, program);
    uint32_t attached = attached_id(gates);
    if (program >= 0) {
        close(program);
    }
    close(gates);
    if (result != 0) {
        return q_set_error_errno(error, result, "cannot attach a BPF program to the VMs' cgroup");
    }
    *id = attached;
    g_usleep(SETTLE_US);
    return netdev_neighbors_drop_waiting(error);
}

bool
vm_block_verify(uint32_t id, GError **error)
{
    int gates = open_gates(error);

    if (gates < 0) {
        return false;
    }
    uint32_t attached = attached_id(gates);
    close(gates);
    return (attached != 0 && attached == id)
           || q_set_error(error, Q_ERROR_IO, "the BPF program of the VMs' cgroup was removed");
}

bool
vm_block_lift(GError **error)
{
    int gates = open_gates(error);

    if (gates < 0) {
        return false;
    }
    int result = attach(gates, -1);
    bool is_gone = result == 0 || attached_id(gates) == 0;
    close(gates);
    return is_gone
           || q_set_error_errno(error, result, "cannot detach the BPF program of the VMs' cgroup");
}
