#include "firewall/core/verdict.h"

static bool
address_matches(const FwAddressMatch *match, const QIp *address)
{
    switch (match->kind) {
    case FW_ADDRESS_PREFIX:
        return q_cidr_contains(&match->prefix, address);
    case FW_ADDRESS_RANGE:
        return q_ip_compare(&match->prefix.address, address) <= 0
               && q_ip_compare(address, &match->last) <= 0;
    case FW_ADDRESS_SET:
        return fw_prefixes_contain(match->set->prefixes, address);
    default:
        return true;
    }
}

static bool
port_matches(FwPorts ports, uint16_t port)
{
    return !ports.given || (ports.first <= port && port <= ports.last);
}

static bool
interface_matches(const char *wanted, const char *name)
{
    return wanted == NULL || g_strcmp0(wanted, name) == 0;
}

/* The first packet is neither invalid nor established. Whether it is a broadcast is decided by the
 * rules on its destination address. */
static bool
rule_matches(const FwRule *rule, const FwPacket *packet)
{
    const FwTcpFlags *flags = &rule->tcp_flags;

    return rule->state == FW_STATE_ANY && !rule->link_broadcast
           && (rule->family == 0 || rule->family == packet->family)
           && (rule->protocol == 0 || rule->protocol == packet->protocol)
           && interface_matches(rule->in_interface, packet->in_interface)
           && interface_matches(rule->out_interface, packet->out_interface)
           && (!rule->from_host || interface_matches("lo", packet->in_interface))
           && (!rule->to_host || interface_matches("lo", packet->out_interface))
           && (!rule->is_probe || packet->is_probe) && port_matches(rule->sport, packet->sport)
           && port_matches(rule->dport, packet->dport)
           && (!rule->icmp.has_type || rule->icmp.type == packet->icmp_type)
           && (!rule->icmp.has_code || rule->icmp.code == packet->icmp_code)
           && (flags->mask == 0 || ((FW_TCP_SYN & flags->mask) == flags->value) != flags->negate)
           && address_matches(&rule->source, &packet->source)
           && address_matches(&rule->dest, &packet->dest);
}

static void
add_tried(GPtrArray *tried, const FwRule *rule)
{
    const FwRule *last = tried->len > 0 ? tried->pdata[tried->len - 1] : NULL;

    if (last == NULL || last->origin != rule->origin) {
        g_ptr_array_add(tried, (gpointer)rule);
    }
}

/* Returns: whether @chain decides */
static bool
judge_chain(const FwChain *chain, const FwPacket *packet, GPtrArray *tried, FwDecision *decision)
{
    for (guint i = 0; i < chain->rules->len; i++) {
        const FwRule *rule = &g_array_index(chain->rules, FwRule, i);

        if (tried != NULL && rule->text != NULL) {
            add_tried(tried, rule);
        }
        if (!rule_matches(rule, packet)) {
            continue;
        }
        if (rule->verdict == FW_RETURN) {
            return false;
        }
        if (rule->verdict != FW_JUMP) {
            *decision = (FwDecision){ rule->verdict, rule->origin, NULL, rule->text };
            return true;
        }
        if (judge_chain(rule->target, packet, tried, decision)) {
            if (rule->text != NULL) { /* a GROUP line */
                decision->via = rule->origin;
            }
            return true;
        }
    }
    return false;
}

FwDecision
fw_judge(const FwChain *chain, const FwPacket *packet)
{
    return fw_judge_traced(chain, packet, NULL);
}

FwDecision
fw_judge_traced(const FwChain *chain, const FwPacket *packet, GPtrArray *tried)
{
    FwDecision decision = { .verdict = FW_ACCEPT, .origin = "disabled" };

    if (chain != NULL) {
        judge_chain(chain, packet, tried, &decision);
    }
    return decision;
}
