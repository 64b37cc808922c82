#include "sdn/nat.h"
#include <errno.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>
#include "netdev/netlink.h"
#include "sdn/node.h"
#include "sys/file.h"
#include "sys/process.h"

#define SCRIPT SDN_RUN_DIR "/nat.nft" /* exists while the table may exist */

enum { NFT_MS = 20000, EVENT_BYTES = 16384 };

struct SdnNat {
    char *content; /* of the table in the kernel */
    bool is_damaged;
    struct mnl_socket *monitor;
};

SdnNat *
sdn_nat_new(void)
{
    SdnNat *nat = g_new0(SdnNat, 1);

    nat->is_damaged = access(SCRIPT, F_OK) == 0;
    return nat;
}

void
sdn_nat_free(SdnNat *nat)
{
    g_clear_pointer(&nat->monitor, mnl_socket_close);
    g_free(nat->content);
    g_free(nat);
}

int
sdn_nat_fd(const SdnNat *nat)
{
    return nat->monitor != NULL ? mnl_socket_get_fd(nat->monitor) : -1;
}

/* The first attribute of every object of nftables is the name of its table. */
static bool
is_about_table(const struct nlmsghdr *message)
{
    return NFNL_MSG_TYPE(message->nlmsg_type) != NFT_MSG_NEWGEN
           && strcmp(netlink_string(
                         netlink_attributes(message, sizeof(struct nfgenmsg)).at[NFTA_TABLE_NAME]),
                     SDN_NAT_TABLE)
                  == 0;
}

bool
sdn_nat_is_damaged(SdnNat *nat)
{
    _Alignas(struct nlmsghdr) char buffer[EVENT_BYTES];

    while (nat->monitor != NULL) {
        int left = (int)mnl_socket_recvfrom(nat->monitor, buffer, sizeof buffer);

        if (left < 0 && errno != ENOBUFS && errno != ENOSPC) {
            break;
        }
        nat->is_damaged |= left < 0; /* events were lost */
        for (const struct nlmsghdr *message = (const struct nlmsghdr *)buffer;
             mnl_nlmsg_ok(message, left); message = mnl_nlmsg_next(message, &left)) {
            nat->is_damaged |= is_about_table(message);
        }
    }
    return nat->is_damaged;
}

/* Opened after our own change, whose events it must not see. */
static struct mnl_socket *
open_monitor(void)
{
    struct mnl_socket *monitor = mnl_socket_open2(NETLINK_NETFILTER, SOCK_CLOEXEC | SOCK_NONBLOCK);

    if (monitor != NULL
        && mnl_socket_bind(monitor, 1U << (NFNLGRP_NFTABLES - 1), MNL_SOCKET_AUTOPID) < 0) {
        g_clear_pointer(&monitor, mnl_socket_close);
    }
    return monitor;
}

/* By the program nft: the firewall uses libnftables in another thread, and it has global state. */
bool
sdn_nat_update(SdnNat *nat, const char *content, GError **error)
{
    static const char *const argv[] = { "nft", "-f", SCRIPT, NULL };

    if (!sdn_nat_is_damaged(nat) && g_strcmp0(nat->content, content) == 0) {
        return true;
    }
    g_autoptr(GString) script =
        g_string_new("table inet " SDN_NAT_TABLE "\ndelete table inet " SDN_NAT_TABLE "\n");
    if (content != NULL) {
        g_string_append_printf(script, "table inet " SDN_NAT_TABLE " {\n%s}\n", content);
    }
    g_clear_pointer(&nat->monitor, mnl_socket_close);
    nat->is_damaged = true;
    if (!q_file_write_atomic(SCRIPT, script->str, script->len, 0644, error)
        || !q_run_ok(argv, &(QRunOptions){ .timeout_ms = NFT_MS }, NULL, error)) {
        return q_prefix_error(error, "cannot load the rules for forwarding and SNAT: ");
    }
    nat->is_damaged = false;
    g_free(nat->content);
    nat->content = g_strdup(content);
    if (content != NULL) {
        nat->monitor = open_monitor();
    } else {
        unlink(SCRIPT);
    }
    return true;
}
