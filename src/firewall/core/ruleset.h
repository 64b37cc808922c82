#pragma once
#include "firewall/core/address.h"

/*
 * The compiled firewall of one node: address sets, and chains of rules that name their origin.
 * The nftables text and the verdicts of `simulate` are both made from it, so they cannot disagree.
 *
 * A ruleset is immutable and owns everything that it points to. The names of chains and sets are
 * valid unquoted nftables identifiers. No string in a rule other than `text` contains a quote, a
 * backslash or a control character.
 */
typedef struct FwChain FwChain;

#define FW_SET_NODES_4 "builtin.nodes.v4" /* the addresses of the cluster's nodes */
#define FW_SET_NODES_6 "builtin.nodes.v6"

typedef struct {
    const char *name; /* "dc.office.v4"; always ends in ".v4" or ".v6" */
    uint8_t family;
    GArray *prefixes; /* QCidr; sorted, disjoint, possibly empty. Rulesets compiled from the same
                         FwInputs share the array of a large set that has not changed */
} FwSet;

typedef enum {
    FW_ADDRESS_ANY,
    FW_ADDRESS_PREFIX, /* `prefix` */
    FW_ADDRESS_RANGE,  /* from `prefix.address` to `last` */
    FW_ADDRESS_SET,    /* `set` */
} FwAddressKind;

typedef struct {
    FwAddressKind kind;
    QCidr prefix;
    QIp last;
    const FwSet *set;
} FwAddressMatch;

typedef struct {
    bool given; /* false: any port */
    uint16_t first, last;
} FwPorts;

typedef struct {
    bool has_type, has_code;
    uint8_t type, code;
} FwIcmp;

enum { FW_TCP_FIN = 1, FW_TCP_SYN = 2, FW_TCP_RST = 4, FW_TCP_PSH = 8 };
enum { FW_TCP_ACK = 16, FW_TCP_URG = 32 };

typedef struct {
    uint8_t mask; /* 0: any flags */
    uint8_t value;
    bool negate; /* (flags & mask) != value */
} FwTcpFlags;

typedef enum {
    FW_STATE_ANY,
    FW_STATE_INVALID,
    FW_STATE_ESTABLISHED, /* or related */
} FwState;

typedef enum {
    FW_ACCEPT,
    FW_DROP,
    FW_REJECT,  /* TCP reset, port unreachable or prohibited; ICMP and broadcasts are dropped */
    FW_JUMP,    /* to `target`; the next rule follows if nothing there decides */
    FW_RETURN,  /* to the calling chain */
    FW_NOTRACK, /* only in FwRuleset.notrack */
} FwVerdict;

/* Begins the chain name of a rule that all VMs share. The packet's device shows whose it is. */
#define FW_LOG_ANY_NIC "tap-"

typedef struct {
    const char *what;  /* "ACCEPT", "policy DROP"; NULL: the rule does not log */
    uint8_t level;     /* 0 (emerg) to 7 (debug) */
    uint32_t vmid;     /* 0: the host */
    const char *chain; /* as the log names it: "tap100i0-IN", "PVEFW-HOST-IN" */
} FwLog;

/* All conditions must hold; a zeroed condition matches every packet. One line of a file can become
 * several rules with the same origin, of which at most one decides a given packet. */
typedef struct {
    uint8_t family;      /* 4, 6, or 0 for both. Never 0 with an address or an ICMP type */
    uint8_t protocol;    /* 0: any. Never 0 with a port, an ICMP type or TCP flags */
    bool link_broadcast; /* the frame is addressed to a broadcast or multicast MAC */
    FwState state;
    const char *in_interface, *out_interface;
    bool in_vrf; /* in_interface is a member of a VRF, whose device the hooks see instead */
    bool from_host, to_host; /* the host itself sends or receives the packet */
    bool is_probe;           /* the packet belongs to a health probe of this node; needs a family */
    FwAddressMatch source, dest;
    FwPorts sport, dport;
    FwIcmp icmp;
    FwTcpFlags tcp_flags;

    FwVerdict verdict;
    const FwChain *target;
    FwLog log;
    const char *origin; /* "firewall/100.fw:7", "policy:policy_in", "builtin:dhcp", "disabled" */
    const char *text;   /* the line of the file without its comment, or NULL */
    bool counted;       /* its counter is part of the counter of the line `origin` */
} FwRule;

struct FwChain {
    const char *name; /* "host.in", "vm100i0.out", "group.web.in" */
    GArray *rules;    /* FwRule */
};

/* A NIC with firewall=1. The checks of Ethernet frames apply to what the VM sends. */
typedef struct {
    uint32_t vmid;
    int index; /* N of netN */
    uint8_t mac[6];
    const FwChain *in, *out; /* NULL if the firewall is off */

    bool mac_filter;          /* drop other source MACs */
    const FwSet *arp_sources; /* if set, drop ARP from other addresses than these and 0.0.0.0 */
    GArray *ether_types;      /* uint16_t; if set, drop all types but these, IPv4, IPv6 and RARP */
} FwNic;

/* Judges packets that are bridged in the vnet, or pass between the vnet and the host. */
typedef struct {
    const char *name;
    const FwChain *forward;
} FwVnet;

typedef struct {
    const char *name; /* "ftp" */
    uint8_t protocol;
    uint16_t port;
    bool ipv4_only;
} FwHelper;

/* The options of host.fw and cluster.fw that are not rules, with their defaults applied. */
typedef struct {
    bool log_conntrack;
    int64_t conntrack_max;
    int64_t tcp_timeout_established_s;
    int64_t tcp_timeout_syn_recv_s;
    GArray *helpers; /* FwHelper */
    bool synflood;
    int64_t synflood_rate, synflood_burst;
    bool log_limited; /* each rule logs at most log_rate packets in each log_unit */
    int64_t log_rate, log_burst;
    const char *log_unit; /* "second", "minute", "hour" or "day" */
} FwSettings;

typedef struct {
    const char *path; /* relative to /etc/pve */
    int line;         /* from 1 */
    const char *reason;
} FwProblem;

typedef enum {
    FW_USED_NOTHING,     /* no file, or a held cluster.fw or host.fw without a good version */
    FW_USED_TEXT,        /* the file has no error, so it may become the good version */
    FW_USED_GOOD,        /* the file is broken, held back, removed or empty */
    FW_USED_VALID_LINES, /* the file is broken and has no good version */
} FwUsed;

typedef struct {
    const char *path;
    FwUsed used;
} FwFileState;

/* A VM whose rules are not in the ruleset. Its NICs accept no new connection. */
typedef struct {
    uint32_t vmid;
    const char *reason; /* NULL: it is stopped, and its rules are loaded when it starts */
} FwLeftOut;

typedef struct {
    bool enabled;         /* false: there are no sets and no chains */
    int64_t expires_at_s; /* if not 0, compile again at this Unix time: `enable` runs out */

    GPtrArray *sets;   /* FwSet: those that a rule or a NIC uses */
    GPtrArray *chains; /* FwChain; a chain comes after those that it jumps to */

    /* The entry chains. Each ends in a rule without conditions that accepts, drops or rejects. */
    const FwChain *host_in, *host_out, *host_forward;
    GArray *nics;  /* FwNic, by vmid and index */
    GArray *vnets; /* FwVnet, by name: those whose firewall is enabled */

    /* They accept cluster traffic and decide nothing else. */
    const FwChain *cluster_in, *cluster_out, *cluster_forward;
    GArray *left_out; /* FwLeftOut */

    const FwChain *notrack; /* Corosync's packets in both directions; runs before conntrack */
    FwSettings settings;

    GArray *files;    /* FwFileState of every file of the inputs, by path */
    GArray *errors;   /* FwProblem of every file of the inputs, by path and line */
    GArray *warnings; /* FwProblem */

    GStringChunk *strings;
} FwRuleset;

void fw_ruleset_free(FwRuleset *ruleset);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(FwRuleset, fw_ruleset_free)

const FwNic *fw_ruleset_nic(const FwRuleset *ruleset, uint32_t vmid, int index); /* or NULL */
FwUsed fw_ruleset_used(const FwRuleset *ruleset, const char *path);

const char *fw_verdict_name(FwVerdict verdict); /* "ACCEPT", "DROP", "REJECT" */
