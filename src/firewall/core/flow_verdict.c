#include "firewall/core/flow_verdict.h"
#include <net/ethernet.h>
#include <netinet/icmp6.h>
#include <string.h>
#include "firewall/core/simulate.h"

enum { CLIENT_PORT = 40000 };

static bool
passes(const FwFlowVerdict *verdict)
{
    return verdict->decision.verdict == FW_ACCEPT;
}

/* The solicitation for the remote address, or the advertisement that responds to it. */
static FwPacket
neighbor_packet(const FwConnection *connection, bool is_response)
{
    return (FwPacket){
        .family = 6,
        .protocol = FW_PROTO_ICMPV6,
        .source = is_response ? connection->remote : connection->local,
        .dest = is_response ? connection->local : connection->remote,
        .icmp_type = is_response ? ND_NEIGHBOR_ADVERT : ND_NEIGHBOR_SOLICIT,
    };
}

/* ------------------------------------------------------------------ the host and its vnets */

static bool
has_interface_rule(const GPtrArray *rules)
{
    for (guint i = 0; i < rules->len; i++) {
        const FwRule *rule = rules->pdata[i];

        if (rule->in_interface != NULL || rule->out_interface != NULL) {
            return true;
        }
    }
    return false;
}

static FwFlowVerdict
judge_at_host(const FwInputs *inputs, const FwRuleset *ruleset, const char *interface,
              bool incoming, FwPacket packet)
{
    FwEnd host = { .kind = FW_END_HOST }, outside = { .kind = FW_END_OUTSIDE };

    g_strlcpy(outside.bridge, interface, sizeof outside.bridge);
    g_autoptr(GArray) steps = fw_simulate(inputs, ruleset, incoming ? &outside : &host,
                                          incoming ? &host : &outside, &packet, NULL);
    const FwStep *last = &g_array_index(steps, FwStep, steps->len - 1);
    FwFlowVerdict verdict = { last->decision, packet, .incoming = incoming,
                              .depends_on_interface = has_interface_rule(last->tried) };

    g_strlcpy(verdict.where, last->where, sizeof verdict.where);
    return verdict;
}

/* ------------------------------------------------------------------ the NICs of a probed VM */

static bool
may_send_arp(const FwNic *nic)
{
    for (guint i = 0; nic->ether_types != NULL && i < nic->ether_types->len; i++) {
        if (g_array_index(nic->ether_types, uint16_t, i) == ETHERTYPE_ARP) {
            return true;
        }
    }
    return nic->ether_types == NULL;
}

static FwFlowVerdict
judge_at_nic(const FwNic *nic, const FwConnection *connection, const FwPacket *packet)
{
    FwFlowVerdict verdict = { fw_judge(nic->in, packet), *packet };

    for (int is_response = 0; packet->family == 6 && is_response <= 1 && passes(&verdict);
         is_response++) {
        verdict.packet = neighbor_packet(connection, is_response);
        verdict.incoming = is_response;
        verdict.decision = fw_judge(is_response ? nic->out : nic->in, &verdict.packet);
    }
    if (packet->family == 6 || !passes(&verdict)) {
        return verdict;
    }
    if (nic->arp_sources != NULL
        && !fw_prefixes_contain(nic->arp_sources->prefixes, &connection->remote)) {
        verdict.decision = (FwDecision){ FW_DROP, "builtin:ipfilter" };
    } else if (!may_send_arp(nic)) {
        verdict.decision = (FwDecision){ FW_DROP, "the option layer2_protocols" };
    }
    return verdict;
}

/* @bridge: (nullable): only the NICs on it. Returns: false if the VM has no such NIC */
static bool
judge_at_nics(const FwInputs *inputs, const FwRuleset *ruleset, uint32_t vmid, const char *bridge,
              const FwConnection *connection, FwFlowVerdict *verdict)
{
    const FwPacket packet = verdict->packet;
    bool found = false;

    for (guint i = 0; i < inputs->nics->len && !(found && passes(verdict)); i++) {
        const FwNicConfig *config = &g_array_index(inputs->nics, FwNicConfig, i);

        if (config->vmid == vmid && (bridge == NULL || strcmp(config->bridge, bridge) == 0)) {
            const FwNic *nic = fw_ruleset_nic(ruleset, vmid, config->index);

            *verdict = judge_at_nic(nic != NULL ? nic : &(FwNic){ 0 }, connection, &packet);
            found = true;
        }
    }
    return found;
}

/* ------------------------------------------------------------------ a flow */

FwFlowVerdict
fw_judge_flow(const FwInputs *inputs, const FwRuleset *ruleset, const Flow *flow,
              const FwConnection *connection)
{
    bool incoming = connection->incoming;
    FwPacket packet = { .family = connection->remote.family,
                        .protocol = flow->protocol,
                        .source = incoming ? connection->remote : connection->local,
                        .dest = incoming ? connection->local : connection->remote,
                        .sport = flow->source_port != 0 ? flow->source_port : CLIENT_PORT,
                        .dport = flow->port,
                        .is_probe = flow->kind == FLOW_PROBE };
    FwFlowVerdict verdict = judge_at_host(inputs, ruleset, connection->interface, incoming, packet);

    for (int is_response = 0; packet.family == 6 && is_response <= 1 && passes(&verdict);
         is_response++) {
        verdict = judge_at_host(inputs, ruleset, connection->interface, is_response,
                                neighbor_packet(connection, is_response));
    }
    if (flow->kind != FLOW_PROBE || !passes(&verdict)) {
        return verdict;
    }
    verdict.packet = packet;
    if (!judge_at_nics(inputs, ruleset, flow->vmid, connection->interface, connection, &verdict)) {
        judge_at_nics(inputs, ruleset, flow->vmid, NULL, connection, &verdict);
    }
    return verdict;
}

char *
fw_decision_text(const FwDecision *decision)
{
    GString *text = g_string_new(decision->verdict == FW_DROP ? "dropped" : "rejected");

    g_string_append_printf(text, " by %s", decision->origin);
    if (decision->text != NULL) {
        g_string_append_printf(text, " (%s)", decision->text);
    }
    if (decision->via != NULL) {
        g_string_append_printf(text, " via %s", decision->via);
    }
    return g_string_free(text, FALSE);
}
