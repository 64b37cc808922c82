#pragma once
#include "cfs/client/client.h"

/* The NICs of this node's running VMs, across a change of the host's network. */

typedef struct GuestLinks GuestLinks;

/** guest_links_read: records which bridge and VLAN each connected NIC belongs to. Call it before
 *  the change, which may cut the node off from the cluster. */
GuestLinks *guest_links_read(CfsClient *cfs);
void guest_links_free(GuestLinks *links);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(GuestLinks, guest_links_free)

/** guest_links_users: (transfer full) (nullable): the NICs on @bridge: "VM 100 net0, VM 101 net1"
 */
char *guest_links_users(const GuestLinks *links, const char *bridge);

/** guest_links_restore: puts back each NIC that the change has taken off its bridge or VLAN, and
 *  logs it through @say. Errors: names the NICs that stay disconnected; the others are restored. */
bool guest_links_restore(const GuestLinks *links, void (*say)(const char *line, gpointer data),
                         gpointer data, GError **error);
