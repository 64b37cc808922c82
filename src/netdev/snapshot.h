#pragma once
#include "netdev/link.h"

/* The node's network devices at one moment, for checks of many ports. */

enum { NETDEV_VLAN_IDS = 4096 };

typedef struct {
    uint16_t untagged; /* the PVID; 0: none */
    uint8_t members[NETDEV_VLAN_IDS / 8];
} NetdevPortVlans;

typedef struct {
    GArray *links;       /* NetdevLink */
    GHashTable *by_name; /* name -> NetdevLink, in @links */
    GHashTable *vlans;   /* index -> NetdevPortVlans, of the ports of VLAN-aware bridges */
    GHashTable *tables;  /* names of the nftables tables of the family netdev that have rules */
} NetdevSnapshot;

/** netdev_snapshot_new: of @links (transfer full), without VLANs and tables */
NetdevSnapshot *netdev_snapshot_new(GArray *links);

/** netdev_snapshot_read: needs root. @with_tables: false leaves `tables` empty */
NetdevSnapshot *netdev_snapshot_read(bool with_tables, GError **error);
void netdev_snapshot_free(NetdevSnapshot *snapshot);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(NetdevSnapshot, netdev_snapshot_free)

const NetdevLink *netdev_snapshot_link(const NetdevSnapshot *snapshot, const char *name);

void netdev_snapshot_add_vlans(NetdevSnapshot *snapshot, int index, NetdevVlans vlans);

/** netdev_snapshot_has_vlans: whether port @index is in all of @vlans, and has it as its PVID if
 *  that is `untagged` */
bool netdev_snapshot_has_vlans(const NetdevSnapshot *snapshot, int index, NetdevVlans vlans);
