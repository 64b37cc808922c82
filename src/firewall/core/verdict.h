#pragma once
#include "firewall/core/inputs.h"

/* What a ruleset does with the first packet of a connection. */

enum { FW_PROTO_ICMP = 1, FW_PROTO_IGMP = 2, FW_PROTO_TCP = 6, FW_PROTO_UDP = 17 };
enum { FW_PROTO_ICMPV6 = 58 };

typedef struct {
    uint8_t family;
    uint8_t protocol; /* a TCP packet is a SYN */
    QIp source, dest; /* family 0: unknown, which matches no rule that names addresses */
    uint16_t sport, dport;
    uint8_t icmp_type, icmp_code;
    const char *in_interface, *out_interface; /* NULL matches no rule that names an interface */
    bool is_probe;                            /* this node's LRM has sent it */
} FwPacket;

typedef struct {
    FwVerdict verdict;  /* FW_ACCEPT, FW_DROP or FW_REJECT */
    const char *origin; /* the strings are borrowed from the ruleset */
    const char *via;    /* the origin of the GROUP line, or NULL */
    const char *text;   /* the rule's text, or NULL */
} FwDecision;

/** fw_judge: @chain: (nullable): an entry chain. %NULL accepts, with the origin "disabled". */
FwDecision fw_judge(const FwChain *chain, const FwPacket *packet);

/** fw_judge_traced: also adds to @tried (element-type FwRule) each rule of a file that the packet
 *  reached, once for each line */
FwDecision fw_judge_traced(const FwChain *chain, const FwPacket *packet, GPtrArray *tried);
