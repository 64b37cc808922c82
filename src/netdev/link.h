#pragma once
#include "base/ip.h"

/* Network devices by their names. Errors name the device and the operation. */

enum { NETDEV_LINK_NAME_MAX = 16, NETDEV_LINK_ALIAS_MAX = 64 };

bool netdev_link_add_plain_bridge(const char *name, const char *alias, GError **error);
bool netdev_link_add_bridge(const char *name, uint32_t group,
                            GError **error); /* no IGMP snooping */
bool netdev_link_add_veth(const char *name, const char *peer, GError **error);
bool netdev_link_add_vlan(const char *name, const char *parent, int id, GError **error);
bool netdev_link_delete(const char *name, GError **error); /* fine if there is none */

typedef enum {
    NETDEV_LINK_KEEP,
    NETDEV_LINK_UP,
    NETDEV_LINK_DOWN,
    NETDEV_LINK_HOLD,    /* down, and marked in the same step as down on purpose */
    NETDEV_LINK_RELEASE, /* up, and no longer marked */
} NetdevLinkState;

/* Zeroed members leave the device as it is. The kernel applies them in this order. */
typedef struct {
    const uint8_t *mac;
    int mtu;
    const uint32_t *group;
    const char *alias;
    NetdevLinkState state;
    unsigned add_flags; /* IFF_NOARP, IFF_PROMISC */
    const char *master; /* "": leave the bridge */
} NetdevLinkChange;

bool netdev_link_set(const char *name, const NetdevLinkChange *change, GError **error);
bool netdev_link_stop_learning(const char *port, GError **error);

/** netdev_link_set_dormant: a bridge forwards nothing to or from a dormant port. This does not
 *  change whether the device is up, and has no effect on one without a carrier. */
bool netdev_link_set_dormant(const char *name, bool dormant, GError **error);

typedef struct {
    uint16_t first, last;
    bool self;     /* of a bridge itself, not of a port */
    bool untagged; /* the one VLAN becomes that of untagged frames */
    bool remove;
} NetdevVlans;

/** netdev_link_set_vlans: adds or removes VLANs of a VLAN-aware bridge or of one of its ports */
bool netdev_link_set_vlans(const char *name, NetdevVlans vlans, GError **error);

/** netdev_link_call_netfilter: whether the IP packets that @bridge forwards pass the inet hooks */
bool netdev_link_call_netfilter(const char *bridge, bool on, GError **error);

typedef struct {
    char name[NETDEV_LINK_NAME_MAX];
    char alias[NETDEV_LINK_ALIAS_MAX];
    int lower_index; /* the parent of a VLAN, or the peer of a veth; 0: none in this namespace */
    bool is_veth, has_carrier, is_up, is_dormant;
    bool is_held;   /* has the mark of NETDEV_LINK_HOLD */
    bool is_shaped; /* by netdev_rate_set() */
    uint8_t mac[6];
    int index, mtu;
    int master;           /* the index of its bridge, or 0 */
    guint alt_names_hash; /* changes with its alternative names */
    uint32_t group;
    bool is_bridge, calls_netfilter, filters_vlans;
} NetdevLink;

struct nlmsghdr;

/** netdev_link_parse: an RTM_NEWLINK or RTM_DELLINK message. Returns: false for any other, and for
 *  one that is only about a port of a bridge */
bool netdev_link_parse(const struct nlmsghdr *message, NetdevLink *link);

/** netdev_link_get: Returns: false if there is no device @name */
bool netdev_link_get(const char *name, NetdevLink *link);

/** netdev_alt_names_read: Returns: (transfer full): alternative name -> name, of all devices */
GHashTable *netdev_alt_names_read(GError **error);

/** netdev_links_read: Returns: (transfer full) (element-type NetdevLink): all devices of this host
 */
GArray *netdev_links_read(GError **error);

/** netdev_link_master: Returns: (transfer full) (nullable): the name of the bridge of @port */
char *netdev_link_master(const char *port);

/** netdev_link_ports: Returns: (transfer full) (element-type NetdevLink): the ports of @bridge */
GArray *netdev_link_ports(const char *bridge, GError **error);

/** netdev_sysctl_set: @name: a path below /proc/sys. Writes only if the value differs.
 *  Errors: Q_ERROR_NOT_FOUND if the kernel has no such setting */
bool netdev_sysctl_set(const char *name, int64_t value, GError **error);
