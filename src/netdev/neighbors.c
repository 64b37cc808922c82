#include "netdev/neighbors.h"
#include <errno.h>
#include <linux/neighbour.h>
#include <linux/rtnetlink.h>
#include "netdev/netlink.h"

enum { RESPONSE_WAIT_MS = 200 };

typedef struct {
    struct ndmsg header;
    QIp address;
} Neighbor;

static void
add_if_waiting(const struct nlmsghdr *message, gpointer waiting)
{
    Neighbor neighbor = { *(const struct ndmsg *)mnl_nlmsg_get_payload(message) };

    if ((neighbor.header.ndm_state & NUD_INCOMPLETE) != 0) {
        neighbor.address =
            netlink_ip(netlink_attributes(message, sizeof neighbor.header).at[NDA_DST]);
        g_array_append_val((GArray *)waiting, neighbor);
    }
}

bool
netdev_neighbors_drop_waiting(GError **error)
{
    g_autoptr(Netlink) netlink = netlink_new_timed(RESPONSE_WAIT_MS);
    g_autoptr(GArray) waiting = g_array_new(FALSE, FALSE, sizeof(Neighbor));
    struct ndmsg *header;

    netlink_begin(netlink, RTM_GETNEIGH, NLM_F_DUMP, sizeof *header, &header);
    int reason = netlink_run(netlink, add_if_waiting, waiting, NULL);

    for (guint i = 0; reason == 0 && i < waiting->len; i++) {
        const Neighbor *neighbor = &g_array_index(waiting, Neighbor, i);
        struct nlmsghdr *message = netlink_begin(netlink, RTM_DELNEIGH, 0, sizeof *header, &header);

        *header = neighbor->header;
        netlink_put_ip(message, NDA_DST, &neighbor->address);
        reason = netlink_run(netlink, NULL, NULL, NULL);
        reason = reason == ENOENT || reason == ENODEV ? 0 : reason;
    }
    return reason == 0
           || q_set_error_errno(error, reason, "cannot discard packets that wait for ARP");
}
