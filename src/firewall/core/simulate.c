#include "firewall/core/simulate.h"
#include <string.h>
#include "base/property_string.h"
#include "base/text_lines.h"

#define OUTSIDE_BRIDGE "vmbr0"

enum { ECHO_REQUEST = 8, ECHO_REQUEST_6 = 128 };

bool
fw_end_parse(const char *text, FwEnd *end, GError **error)
{
    *end = (FwEnd){ .kind = FW_END_OUTSIDE, .bridge = OUTSIDE_BRIDGE };
    if (strcmp(text, "host") == 0) {
        end->kind = FW_END_HOST;
    } else if (q_matches("vm[1-9][0-9]{2,8}(i[0-9]{1,2})?", text)) {
        char *rest = NULL;
        end->kind = FW_END_VM;
        end->vmid = (uint32_t)g_ascii_strtoull(text + 2, &rest, 10);
        end->index = *rest == 'i' ? (int)g_ascii_strtoull(rest + 1, NULL, 10) : 0;
    } else if (q_matches("[-_.A-Za-z0-9]{1,15}/[-_.A-Za-z0-9]{1,15}", text)) {
        g_strlcpy(end->bridge, text, strcspn(text, "/") + 1);
    } else if (strcmp(text, "outside") != 0) {
        g_autofree char *shown = q_text_excerpt(text);
        return q_set_error(
            error, Q_ERROR_INVALID,
            "invalid value '%s': expected host, outside, vmID, vmIDiN or BRIDGE/PORT", shown);
    }
    return true;
}

/* The node's address, or another one of this host if the node's is of the other family. */
static QIp
host_address(const FwInputs *inputs, uint8_t family)
{
    if (inputs->address.family == family) {
        return inputs->address;
    }
    for (guint i = 0; i < inputs->interfaces->len; i++) {
        const QIp *address = &g_array_index(inputs->interfaces, QCidr, i).address;
        if (address->family == family) {
            return *address;
        }
    }
    return (QIp){ 0 };
}

bool
fw_simulate_packet(const FwInputs *inputs, const FwEnd *from, const FwEnd *to, FwPacket *packet,
                   GError **error)
{
    uint8_t family = packet->source.family != 0 ? packet->source.family : packet->dest.family;
    bool with_host = from->kind == FW_END_HOST || to->kind == FW_END_HOST;

    if (packet->dest.family != 0 && packet->dest.family != family) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "the source and the destination are of different IP versions");
    }
    if (family == 0) {
        family = with_host && inputs->address.family == 6 ? 6 : 4;
    }
    packet->family = family;
    if (from->kind == FW_END_HOST && packet->source.family == 0) {
        packet->source = host_address(inputs, family);
    }
    if (to->kind == FW_END_HOST && packet->dest.family == 0) {
        packet->dest = host_address(inputs, family);
    }
    if (packet->protocol == FW_PROTO_ICMP) {
        packet->protocol = family == 4 ? FW_PROTO_ICMP : FW_PROTO_ICMPV6;
        packet->icmp_type = family == 4 ? ECHO_REQUEST : ECHO_REQUEST_6;
    }
    return true;
}

static void
step_clear(gpointer data)
{
    FwStep *step = data;

    g_free(step->where);
    g_ptr_array_unref(step->tried);
}

/* Does nothing if an earlier step has refused the packet. */
static void
add_step(GArray *steps, const char *where, const char *direction, const FwChain *chain,
         const FwPacket *packet)
{
    if (steps->len > 0
        && g_array_index(steps, FwStep, steps->len - 1).decision.verdict != FW_ACCEPT) {
        return;
    }
    FwStep step = { g_strdup(where), direction, .tried = g_ptr_array_new() };
    step.decision = fw_judge_traced(chain, packet, step.tried);
    g_array_append_val(steps, step);
}

static void
add_end_step(GArray *steps, const FwRuleset *ruleset, const FwEnd *end, bool incoming,
             const FwPacket *packet)
{
    const char *direction = incoming ? "IN" : "OUT";

    if (end->kind == FW_END_HOST) {
        add_step(steps, "host", direction, incoming ? ruleset->host_in : ruleset->host_out, packet);
    } else if (end->kind == FW_END_VM) {
        const FwNic *nic = fw_ruleset_nic(ruleset, end->vmid, end->index);
        g_autofree char *name = g_strdup_printf("vm%ui%d", end->vmid, end->index);

        add_step(steps, name, direction,
                 nic == NULL ? NULL
                 : incoming  ? nic->in
                             : nic->out,
                 packet);
    }
}

/* @exempt: (nullable): what the hook accepts before the vnet's rules */
static void
add_vnet_step(GArray *steps, const FwRuleset *ruleset, const char *bridge, const FwChain *exempt,
              const FwPacket *packet)
{
    bool is_exempt = exempt != NULL && strcmp(fw_judge(exempt, packet).origin, "disabled") != 0;

    for (guint i = 0; i < ruleset->vnets->len; i++) {
        const FwVnet *vnet = &g_array_index(ruleset->vnets, FwVnet, i);
        if (strcmp(vnet->name, bridge) == 0) {
            add_step(steps, vnet->name, "FORWARD", is_exempt ? exempt : vnet->forward, packet);
        }
    }
}

/* Returns: (nullable): the interface by which the host reaches @end */
static const char *
interface_of(const FwInputs *inputs, const FwEnd *end, GError **error)
{
    if (end->kind != FW_END_VM) {
        return end->kind == FW_END_HOST ? "lo" : fw_inputs_interface(inputs, end->bridge);
    }
    const FwNicConfig *nic = fw_inputs_nic(inputs, end->vmid, end->index);
    if (nic == NULL) {
        q_set_error(error, Q_ERROR_NOT_FOUND, "VM %u does not exist or has no net%d on a bridge",
                    end->vmid, end->index);
        return NULL;
    }
    return nic->bridge;
}

/* The address that the host has in the network of @dest, which masquerading chooses. */
static QIp
snat_address(const FwInputs *inputs, const FwPacket *packet)
{
    for (guint i = 0; i < inputs->interfaces->len; i++) {
        const QCidr *own = &g_array_index(inputs->interfaces, QCidr, i);

        if (q_cidr_contains(own, &packet->dest)) {
            return own->address;
        }
    }
    return host_address(inputs, packet->family);
}

/* What SDN does to a routed packet after the FORWARD rules. */
static void
add_sdn_step(GArray *steps, const FwInputs *inputs, FwPacket *packet)
{
    const FwVnetConfig *from = g_hash_table_lookup(inputs->vnets, packet->in_interface);
    const FwVnetConfig *to = g_hash_table_lookup(inputs->vnets, packet->out_interface);

    if (from == NULL || !from->is_routed) {
        return;
    }
    if (to != NULL && to->is_routed) {
        guint before = steps->len;

        if ((from->is_evpn || to->is_evpn) && strcmp(from->zone, to->zone) != 0) {
            add_step(steps, "host", "FORWARD", NULL, packet);
        }
        if (steps->len > before) {
            g_array_index(steps, FwStep, before).decision =
                (FwDecision){ .verdict = FW_DROP, .origin = "builtin:zones" };
        }
        return;
    }
    for (guint i = 0; i < from->snat->len; i++) {
        if (q_cidr_contains(&g_array_index(from->snat, QCidr, i), &packet->source)) {
            packet->source = snat_address(inputs, packet);
            return;
        }
    }
}

GArray *
fw_simulate(const FwInputs *inputs, const FwRuleset *ruleset, const FwEnd *from, const FwEnd *to,
            const FwPacket *packet, GError **error)
{
    FwPacket seen = *packet;

    seen.in_interface = interface_of(inputs, from, error);
    seen.out_interface = seen.in_interface != NULL ? interface_of(inputs, to, error) : NULL;
    if (seen.out_interface == NULL) {
        return NULL;
    }
    GArray *steps = g_array_new(FALSE, FALSE, sizeof(FwStep));
    g_array_set_clear_func(steps, step_clear);
    const FwChain *exempt = from->kind == FW_END_HOST ? ruleset->cluster_out
                            : to->kind == FW_END_HOST ? ruleset->cluster_in
                                                      : NULL;

    add_end_step(steps, ruleset, from, false, &seen);
    add_vnet_step(steps, ruleset, seen.in_interface, exempt, &seen);
    if (strcmp(seen.in_interface, seen.out_interface) != 0) {
        bool is_routed = from->kind != FW_END_HOST && to->kind != FW_END_HOST;

        if (is_routed) {
            add_step(steps, "host", "FORWARD", ruleset->host_forward, &seen);
        }
        add_vnet_step(steps, ruleset, seen.out_interface, exempt, &seen);
        if (is_routed) {
            add_sdn_step(steps, inputs, &seen);
        }
    }
    add_end_step(steps, ruleset, to, true, &seen);
    return steps;
}
