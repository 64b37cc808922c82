#include "ha/suspend/storage_block.h"
#include <arpa/inet.h>
#include <errno.h>
#include <ifaddrs.h>
#include <linux/filter.h>
#include <linux/if_ether.h>
#include <linux/if_packet.h>
#include <linux/pkt_cls.h>
#include <net/if.h>
#include <net/if_arp.h>
#include <sched.h>
#include <string.h>
#include <sys/socket.h>
#include "netdev/tc.h"
#include "sys/file.h"

enum { SYSFS_MAX_BYTES = 4096, PROTOCOL_OSPF = 89 };

static const NetdevFilterId filter_id = { .priority = 1, .handle = 0x5155 };

struct StorageBlock {
    GHashTable *devices; /* the indexes of those that got the filter (a set) */
    GArray *program;     /* struct sock_filter */
    bool is_changed;     /* the program, since the devices got it */
};

/* ------------------------------------------------------------------ the filter */

/* The position of each instruction, so that jumps can name their targets. */
enum {
    TYPE,
    TYPE_IS_OWN,
    PROTOCOL,
    IS_IPV4,
    IPV4_OFFSET,
    IPV4_IS_LATER_FRAGMENT,
    IPV4_LENGTH,
    IPV4_NEXT,
    IPV4_DONE,
    IS_IPV6,
    IPV6_LENGTH,
    IPV6_NEXT,
    IS_HOP_BY_HOP,
    HOP_NEXT,
    HOP_IS_MLD,
    IS_ICMP,
    IS_ICMPV6,
    IS_OSPF,
    DROP,
    PASS,
    KEEP_PROTOCOL,
    INSTRUCTIONS,
};

#define DO(at, code, value) [at] = BPF_STMT(code, (uint32_t)(value))
#define JUMP(at, test, value, yes, no)                                                             \
    [at] = BPF_JUMP(BPF_JMP | (test) | BPF_K, value, (yes) - (at)-1, (no) - (at)-1)
#define IF(at, value, yes, no) JUMP(at, BPF_JEQ, value, yes, no)

/* What falls through has its protocol in M[0] and the length of its IP header in X. */
/* clang-format off */
static const struct sock_filter prologue[INSTRUCTIONS] = {
    DO(TYPE,          BPF_LD | BPF_W | BPF_ABS, SKF_AD_OFF + SKF_AD_PKTTYPE),
    IF(TYPE_IS_OWN,   PACKET_HOST, PROTOCOL, PASS),
    DO(PROTOCOL,      BPF_LD | BPF_W | BPF_ABS, SKF_AD_OFF + SKF_AD_PROTOCOL),
    IF(IS_IPV4,       ETH_P_IP, IPV4_OFFSET, IS_IPV6),
    DO(IPV4_OFFSET,   BPF_LD | BPF_H | BPF_ABS, SKF_NET_OFF + 6),
    JUMP(IPV4_IS_LATER_FRAGMENT, BPF_JSET, 0x1fff, DROP, IPV4_LENGTH),
    DO(IPV4_LENGTH,   BPF_LDX | BPF_B | BPF_MSH, SKF_NET_OFF),
    DO(IPV4_NEXT,     BPF_LD | BPF_B | BPF_ABS, SKF_NET_OFF + 9),
    DO(IPV4_DONE,     BPF_JMP | BPF_JA, IS_ICMP - IPV4_DONE - 1),
    IF(IS_IPV6,       ETH_P_IPV6, IPV6_LENGTH, PASS),
    DO(IPV6_LENGTH,   BPF_LDX | BPF_IMM, 40),
    DO(IPV6_NEXT,     BPF_LD | BPF_B | BPF_ABS, SKF_NET_OFF + 6),
    IF(IS_HOP_BY_HOP, IPPROTO_HOPOPTS, HOP_NEXT, IS_ICMP),
    DO(HOP_NEXT,      BPF_LD | BPF_B | BPF_ABS, SKF_NET_OFF + 40),
    IF(HOP_IS_MLD,    IPPROTO_ICMPV6, PASS, DROP), /* a snooping switch needs it for NDP */
    IF(IS_ICMP,       IPPROTO_ICMP, PASS, IS_ICMPV6),
    IF(IS_ICMPV6,     IPPROTO_ICMPV6, PASS, IS_OSPF),
    IF(IS_OSPF,       PROTOCOL_OSPF, PASS, KEEP_PROTOCOL),
    DO(DROP,          BPF_RET | BPF_K, TC_ACT_SHOT),
    DO(PASS,          BPF_RET | BPF_K, TC_ACT_UNSPEC),
    DO(KEEP_PROTOCOL, BPF_ST, 0),
};
/* clang-format on */

static void
set_program(StorageBlock *block, const GArray *ports)
{
    GArray *program = g_array_new(FALSE, FALSE, sizeof(struct sock_filter));

    g_array_append_vals(program, prologue, INSTRUCTIONS);
    for (guint i = 0; i < ports->len; i++) {
        const BlockPort *port = &g_array_index(ports, BlockPort, i);
        const struct sock_filter pass[] = {
            BPF_STMT(BPF_LD | BPF_MEM, 0),
            BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, port->protocol, 0, 3),
            BPF_STMT(BPF_LD | BPF_H | BPF_IND, (uint32_t)(SKF_NET_OFF + (port->is_source ? 0 : 2))),
            BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, port->port, 0, 1),
            prologue[PASS],
        };

        g_array_append_vals(program, pass, G_N_ELEMENTS(pass));
    }
    g_array_append_vals(program, &prologue[DROP], 1);
    block->is_changed =
        block->is_changed || program->len != block->program->len
        || memcmp(program->data, block->program->data, program->len * sizeof prologue[0]) != 0;
    g_array_unref(block->program);
    block->program = program;
}

static int
add_filter(const GArray *program, guint device)
{
    return netdev_filter_add_classic(
        (int)device, filter_id, (const struct sock_filter *)program->data, (uint16_t)program->len);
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
    int result = add_filter(block->program, device->if_index);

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
    int result = netdev_filter_find((int)device->if_index, filter_id);
    if (result == 0 || result == ENODEV) {
        return !block->is_changed || install_on(block, device, error);
    }
    add_filter(block->program, device->if_index); /* limits the damage until the reset */
    return q_set_error(error, Q_ERROR_IO, "the tc filter of '%s' was removed", device->if_name);
}

static bool
lift_on(StorageBlock *block, const struct if_nameindex *device, GError **error)
{
    int result = netdev_filter_delete((int)device->if_index, filter_id);

    return result == 0 || netdev_filter_find((int)device->if_index, filter_id) != 0
           || q_set_error_errno(error, result, "cannot remove the tc filter of '%s'",
                                device->if_name);
}

/* The filter would drop the outer packets, which can hold a write that waits for ARP. */
static bool
is_tunnel(const char *device)
{
    g_autofree char *type_path = g_strdup_printf("/sys/class/net/%s/type", device);
    g_autofree char *uevent_path = g_strdup_printf("/sys/class/net/%s/uevent", device);
    g_autofree char *type = q_file_read(type_path, SYSFS_MAX_BYTES, NULL, NULL);
    g_autofree char *uevent = q_file_read(uevent_path, SYSFS_MAX_BYTES, NULL, NULL);
    int64_t number = type != NULL ? g_ascii_strtoll(type, NULL, 10) : ARPHRD_ETHER;

    return (number != ARPHRD_ETHER && number != ARPHRD_LOOPBACK && number != ARPHRD_INFINIBAND)
           || (uevent != NULL
               && (strstr(uevent, "DEVTYPE=vxlan") != NULL
                   || strstr(uevent, "DEVTYPE=geneve") != NULL));
}

static bool
is_on_tunnel(const struct ifaddrs *all, const char *address)
{
    struct in_addr v4;
    struct in6_addr v6;
    bool is_v4 = inet_pton(AF_INET, address, &v4) == 1;
    bool is_v6 = inet_pton(AF_INET6, address, &v6) == 1;

    for (; all != NULL; all = all->ifa_next) {
        const void *own = all->ifa_addr;
        int family = own != NULL ? all->ifa_addr->sa_family : AF_UNSPEC;

        if ((is_v4 && family == AF_INET
             && ((const struct sockaddr_in *)own)->sin_addr.s_addr == v4.s_addr)
            || (is_v6 && family == AF_INET6
                && memcmp(&((const struct sockaddr_in6 *)own)->sin6_addr, &v6, sizeof v6) == 0)) {
            return is_tunnel(all->ifa_name);
        }
    }
    return false;
}

guint
storage_block_count_tunnels(char **addresses)
{
    struct ifaddrs *all = NULL;
    guint count = 0;

    if (addresses[0] == NULL || getifaddrs(&all) < 0) {
        return 0;
    }
    for (char **address = addresses; *address != NULL; address++) {
        count += is_on_tunnel(all, *address);
    }
    freeifaddrs(all);
    return count;
}

bool
storage_block_cuts_corosync(const BlockExemptions *exemptions)
{
    guint tunnels = storage_block_count_tunnels(exemptions->links);

    return tunnels > 0 && tunnels == g_strv_length(exemptions->links);
}

static bool
lacks_filter(StorageBlock *block, const struct if_nameindex *device, GError **error)
{
    return netdev_filter_find((int)device->if_index, filter_id) != 0;
}

bool
storage_block_is_installed(void)
{
    return !for_each_device(NULL, lacks_filter, NULL);
}

static bool
apply(StorageBlock *block, const BlockExemptions *exemptions, DeviceFunc func, GError **error)
{
    set_program(block, exemptions->ports);
    bool ok = for_each_device(block, func, error);
    block->is_changed = block->is_changed && !ok;
    return ok;
}

bool
storage_block_install(StorageBlock *block, const BlockExemptions *exemptions, GError **error)
{
    return apply(block, exemptions, install_on, error);
}

bool
storage_block_verify(StorageBlock *block, const BlockExemptions *exemptions, GError **error)
{
    return apply(block, exemptions, verify_on, error);
}

bool
storage_block_lift(StorageBlock *block, GError **error)
{
    g_hash_table_remove_all(block->devices);
    return for_each_device(block, lift_on, error);
}

/* The first filter makes the kernel load two modules, for which a suspension has no time. This one
 * is in a network namespace that ends with the thread. */
static gpointer
load_modules(gpointer unused)
{
    g_autoptr(GArray) program = g_array_new(FALSE, FALSE, sizeof(struct sock_filter));

    g_array_append_vals(program, &prologue[PASS], 1);
    if (unshare(CLONE_NEWNET) == 0) {
        add_filter(program, if_nametoindex("lo"));
    }
    return NULL;
}

void
storage_block_prepare(void)
{
    g_thread_unref(g_thread_new("load-modules", load_modules, NULL));
}

StorageBlock *
storage_block_new(void)
{
    StorageBlock *block = g_new0(StorageBlock, 1);

    block->devices = g_hash_table_new(NULL, NULL);
    block->program = g_array_new(FALSE, FALSE, sizeof(struct sock_filter));
    return block;
}

void
storage_block_free(StorageBlock *block)
{
    if (block != NULL) {
        g_hash_table_unref(block->devices);
        g_array_unref(block->program);
        g_free(block);
    }
}
