#pragma once
#include "base/error.h"

/* The network devices of VMs' ports, by rtnetlink. Errors name the device and the operation. */

enum { NETD_LINK_NAME_MAX = 16, NETD_LINK_ALIAS_MAX = 64 };

bool netd_link_add_bridge(const char *name, uint32_t group, GError **error); /* no IGMP snooping */
bool netd_link_add_veth(const char *name, const char *peer, GError **error);
bool netd_link_delete(const char *name, GError **error); /* fine if there is none */

typedef enum { NETD_LINK_KEEP, NETD_LINK_UP, NETD_LINK_DOWN } NetdLinkState;

/* Zeroed members leave the device as it is. The kernel applies them in this order. */
typedef struct {
    const uint8_t *mac;
    int mtu;
    const uint32_t *group;
    const char *alias;
    NetdLinkState state;
    unsigned add_flags; /* IFF_NOARP, IFF_PROMISC */
    const char *master; /* "": leave the bridge */
} NetdLinkChange;

bool netd_link_set(const char *name, const NetdLinkChange *change, GError **error);
bool netd_link_stop_learning(const char *port, GError **error);

/** netd_link_call_netfilter: whether the IP packets that @bridge forwards pass the inet hooks */
bool netd_link_call_netfilter(const char *bridge, bool on, GError **error);

typedef struct {
    char name[NETD_LINK_NAME_MAX];
    char alias[NETD_LINK_ALIAS_MAX];
    uint8_t mac[6];
    int index;
    uint32_t group;
    bool is_bridge, calls_netfilter;
} NetdLink;

struct nlmsghdr;

/** netd_link_parse: an RTM_NEWLINK or RTM_DELLINK message. Returns: false for any other, and for
 *  one that is only about a port of a bridge */
bool netd_link_parse(const struct nlmsghdr *message, NetdLink *link);

/** netd_links_read: Returns: (transfer full) (element-type NetdLink): all devices of this host */
GArray *netd_links_read(GError **error);

/** netd_sysctl_set: @name: a path below /proc/sys. Writes only if the value differs.
 *  Errors: Q_ERROR_NOT_FOUND if the kernel has no such setting */
bool netd_sysctl_set(const char *name, int64_t value, GError **error);
