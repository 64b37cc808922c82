#include <string.h>
#include "base/flow.h"
#include "firewall/core/devices.h"
#include "firewall/core/nft_priv.h"

/* The base chains, which lead a packet to the chains of the ruleset, and the checks that are not
 * FwRules: those of Ethernet frames, SYN flood protection and conntrack helpers. */

/* Bits of the packet mark, used only while a frame crosses a NIC's firewall bridge. */
#define MARK_FROM_VM 0x20000000u
#define MARK_JUDGED 0x40000000u
#define MARK_NOT_FOR_VM 0x10000000u /* flooded by the NIC's bridge */
#define MARK_OTHERS (~(MARK_FROM_VM | MARK_JUDGED | MARK_NOT_FOR_VM))

/* No frame has all three bits before it leaves: it is either from the VM or from outside. */
static_assert(FW_NFT_MARK_PASSED == ~MARK_OTHERS);
static_assert((FLOW_PROBE_MARK & ~MARK_OTHERS) == 0);

#define VERDICT_MAP "type ifname : verdict;"
#define IS_SYN "tcp flags & 0x17 == 0x2"

enum {
    PRIORITY_ZONE = -450, /* before fragments are reassembled, which happens by zone */
    PRIORITY_RAW = -300,  /* before conntrack; on a bridge, before br_netfilter */
    PRIORITY_HELPER = -150,
    PRIORITY_BEFORE = -5,
    PRIORITY_FILTER = 0,
    PRIORITY_AFTER = 5,
};

static NftChain *
add_hook(FwNft *nft, FwNftFamily family, const char *name, const char *hook, int priority)
{
    g_autofree char *declaration =
        g_strdup_printf("type filter hook %s priority %d; policy accept;", hook, priority);

    return nft_add_chain(nft, family, name, declaration);
}

static void
map_to_chain(NftObject *map, const char *interface, const char *chain)
{
    g_hash_table_insert(map->entries, g_strdup(interface), g_strconcat("goto ", chain, NULL));
}

/* ------------------------------------------------------------------ the bridge table */

static const char *
add_frame_checks(NftBuilder *builder, const FwNic *nic)
{
    FwNft *nft = builder->nft;
    g_autofree char *name = g_strdup_printf("vm%ui%d.frames", nic->vmid, nic->index);
    NftChain *chain = nft_add_chain(nft, FW_NFT_BRIDGE, name, NULL);
    g_autoptr(GString) test = g_string_new(NULL);
    g_autofree char *mac =
        g_strdup_printf("%02x:%02x:%02x:%02x:%02x:%02x", nic->mac[0], nic->mac[1], nic->mac[2],
                        nic->mac[3], nic->mac[4], nic->mac[5]);

    if (nic->mac_filter) {
        nft_add_rule(nft, chain, "iifgroup %d ether daddr != %s meta mark set meta mark | 0x%x",
                     FW_GROUP_LINK, mac, MARK_NOT_FOR_VM);
    }
    nft_add_rule(nft, chain, "iifgroup %d accept", FW_GROUP_LINK);
    if (nic->mac_filter) {
        nft_add_rule(nft, chain, "ether saddr != %s counter drop", mac);
    }
    if (nic->arp_sources != NULL) {
        GArray *parts = nft_use_set(builder, FW_NFT_BRIDGE, nic->arp_sources);

        /* Unlike `ether type`, `meta protocol` sees through a VLAN tag. */
        g_string_assign(test, "meta protocol arp arp saddr ip != 0.0.0.0");
        for (guint i = 0; i < parts->len; i++) {
            const NftSetPart *part = &g_array_index(parts, NftSetPart, i);
            g_string_append_printf(test, " arp saddr ip%s != @%s", part->mask, part->name);
        }
        nft_add_rule(nft, chain, "%s counter drop", test->str);
    }
    if (nic->ether_types != NULL) {
        g_string_assign(test, "ether type != ip ether type != ip6 ether type != 0x8035");
        for (guint i = 0; i < nic->ether_types->len; i++) {
            g_string_append_printf(test, " ether type != 0x%04x",
                                   g_array_index(nic->ether_types, uint16_t, i));
        }
        nft_add_rule(nft, chain, "%s counter drop", test->str);
    }
    return chain->name;
}

static void
add_bridge_hooks(FwNft *nft, const FwNftOptions *options)
{
    static const int groups[] = { FW_GROUP_TAP, FW_GROUP_LINK };
    NftChain *enter = add_hook(nft, FW_NFT_BRIDGE, "base.prerouting", "prerouting", PRIORITY_RAW);
    NftChain *input = add_hook(nft, FW_NFT_BRIDGE, "base.input", "input", PRIORITY_FILTER);
    NftChain *leave =
        add_hook(nft, FW_NFT_BRIDGE, "base.postrouting", "postrouting", PRIORITY_FILTER);
    NftChain *entering = nft_add_chain(nft, FW_NFT_BRIDGE, "base.entering", NULL);
    NftChain *leaving = nft_add_chain(nft, FW_NFT_BRIDGE, "base.leaving", NULL);

    for (size_t i = 0; i < G_N_ELEMENTS(groups); i++) {
        nft_add_rule(nft, enter, "iifgroup %d goto %s", groups[i], entering->name);
        nft_add_rule(nft, input, "iifgroup %d drop", groups[i]);
        nft_add_rule(nft, leave, "oifgroup %d goto %s", groups[i], leaving->name);
    }
    /* br_netfilter would not see the packet behind a second VLAN tag. */
    nft_add_rule(nft, entering,
                 "ether type { vlan, 8021ad } @ll,128,16 { 0x8100, 0x88a8 } counter drop");
    nft_add_rule(nft, entering, "meta mark set meta mark & 0x%x", MARK_OTHERS);
    nft_add_rule(nft, entering, "iifgroup %d meta mark set meta mark | 0x%x", FW_GROUP_TAP,
                 MARK_FROM_VM);
    nft_add_rule(nft, entering, "iifname vmap @base.frames");
    nft_add_rule(nft, entering, "counter drop");

    nft_add_rule(nft, leaving, "meta mark & 0x%x == 0 meta protocol { ip, ip6 } counter drop",
                 MARK_JUDGED);
    if (options->marks_passed) {
        nft_add_rule(nft, leaving, "meta mark set meta mark | 0x%x", FW_NFT_MARK_PASSED);
    } else {
        nft_add_rule(nft, leaving, "meta mark set meta mark & 0x%x", MARK_OTHERS);
    }
}

/* ------------------------------------------------------------------ NICs and vnets */

static const char *
add_nics(NftBuilder *builder, const FwNftOptions *options)
{
    FwNft *nft = builder->nft;
    NftObject *frames = nft_add_map(nft, FW_NFT_BRIDGE, "base.frames", VERDICT_MAP);
    NftObject *in = nft_add_map(nft, FW_NFT_INET, "base.nics.in", VERDICT_MAP);
    NftObject *out = nft_add_map(nft, FW_NFT_INET, "base.nics.out", VERDICT_MAP);
    NftChain *chain = nft_add_chain(nft, FW_NFT_INET, "base.nics", NULL);

    nft_add_rule(nft, chain, "meta mark set meta mark | 0x%x", MARK_JUDGED);
    nft_add_rule(nft, chain, "meta mark & 0x%x != 0 iifname vmap @%s", MARK_FROM_VM, out->name);
    nft_add_rule(nft, chain, "meta mark & 0x%x == 0 iifname vmap @%s", MARK_FROM_VM, in->name);
    nft_add_rule(nft, chain, "counter drop");
    for (guint i = 0; !options->host_only && i < builder->ruleset->nics->len; i++) {
        const FwNic *nic = &g_array_index(builder->ruleset->nics, FwNic, i);
        FwDevices devices = fw_devices(nic->vmid, nic->index);
        const char *checks = add_frame_checks(builder, nic);

        map_to_chain(frames, devices.tap, checks);
        map_to_chain(frames, devices.link, checks);
        map_to_chain(in, devices.bridge, nft_use_chain(builder, nic->in));
        map_to_chain(out, devices.bridge, nft_use_chain(builder, nic->out));
    }
    return chain->name;
}

/* br_netfilter shows a frame that a vnet only bridges to the same hooks as one that the host
 * routes, and it overwrites `pkttype`. The destination MAC address tells them apart. */
static void
accept_vnet_frames(NftBuilder *builder, const FwNftOptions *options, NftChain *chain, bool bridged)
{
    const GArray *vnets = builder->ruleset->vnets;

    for (guint i = 0; !options->host_only && options->vnet_macs != NULL && i < vnets->len; i++) {
        const char *name = g_array_index(vnets, FwVnet, i).name;
        const char *mac = g_hash_table_lookup(options->vnet_macs, name);

        if (mac != NULL) {
            nft_add_rule(builder->nft, chain, "iifname \"%s\" ether daddr %s%s accept", name,
                         bridged ? "!= " : "", mac);
        }
    }
}

/* Each entry chain ends in a verdict, so each needs a base chain of its own. */
static void
add_vnets(NftBuilder *builder, const FwNftOptions *options)
{
    FwNft *nft = builder->nft;
    const GArray *vnets = builder->ruleset->vnets;

    if (options->host_only || vnets->len == 0) {
        return;
    }
    NftObject *map = nft_add_map(nft, FW_NFT_INET, "base.vnets", VERDICT_MAP);
    for (guint i = 0; i < vnets->len; i++) {
        const FwVnet *vnet = &g_array_index(vnets, FwVnet, i);
        map_to_chain(map, vnet->name, nft_use_chain(builder, vnet->forward));
    }
    NftChain *input = add_hook(nft, FW_NFT_INET, "base.vnet.input", "input", PRIORITY_BEFORE);
    NftChain *from = add_hook(nft, FW_NFT_INET, "base.vnet.from", "forward", PRIORITY_BEFORE);
    NftChain *to = add_hook(nft, FW_NFT_INET, "base.vnet.to", "forward", PRIORITY_AFTER);
    NftChain *output = add_hook(nft, FW_NFT_INET, "base.vnet.output", "output", PRIORITY_AFTER);

    nft_add_rule(nft, input, "jump %s", nft_use_chain(builder, builder->ruleset->cluster_in));
    nft_add_rule(nft, output, "jump %s", nft_use_chain(builder, builder->ruleset->cluster_out));
    nft_add_rule(nft, input, "iifname vmap @%s", map->name);
    nft_add_rule(nft, from, "iifname vmap @%s", map->name);
    /* What the host routes or receives from an evpn vnet comes in by the device of its VRF. */
    nft_add_rule(nft, input, "meta sdifname vmap @%s", map->name);
    nft_add_rule(nft, from, "meta sdifname vmap @%s", map->name);
    nft_add_rule(nft, to, "iifgroup %d accept", FW_GROUP_BRIDGE);
    accept_vnet_frames(builder, options, to, true);
    nft_add_rule(nft, to, "oifname vmap @%s", map->name);
    nft_add_rule(nft, output, "oifname vmap @%s", map->name);
}

/* ------------------------------------------------------------------ host options */

static void
add_synflood(NftBuilder *builder, NftChain *chain, int family)
{
    FwNft *nft = builder->nft;
    const FwSettings *settings = &builder->ruleset->settings;
    const char *source = family == 4 ? "ip saddr" : "ip6 saddr";
    const char *nodes = family == 4 ? FW_SET_NODES_4 : FW_SET_NODES_6;
    int64_t rate = MAX(settings->synflood_rate, 1), burst = MAX(settings->synflood_burst, 1);
    /* An element keeps the limit that it was made with, so other limits need another set. */
    g_autofree char *name = g_strdup_printf(
        "base.synflood.%" G_GINT64_FORMAT ".%" G_GINT64_FORMAT ".v%d", rate, burst, family);
    g_autofree char *declaration =
        g_strdup_printf("type ipv%d_addr; size 65535; flags dynamic,timeout; timeout 1m;", family);

    nft_add_object(nft, FW_NFT_INET, "set", name, declaration);
    if (nft_find_object(nft, FW_NFT_INET, nodes) != NULL) {
        nft_add_rule(nft, chain, "%s @%s return", source, nodes);
    }
    nft_add_rule(nft, chain,
                 "update @%s { %s%s limit rate over %" G_GINT64_FORMAT
                 "/second burst %" G_GINT64_FORMAT " packets } counter drop",
                 name, source, family == 4 ? "" : " & ffff:ffff:ffff:ffff::", rate, burst);
}

static void
add_raw_hooks(NftBuilder *builder)
{
    FwNft *nft = builder->nft;
    const char *notrack = nft_use_chain(builder, builder->ruleset->notrack);
    NftChain *in = add_hook(nft, FW_NFT_INET, "base.raw.prerouting", "prerouting", PRIORITY_RAW);
    NftChain *out = add_hook(nft, FW_NFT_INET, "base.raw.output", "output", PRIORITY_RAW);

    nft_add_rule(nft, in, "iifgroup != %d jump %s", FW_GROUP_BRIDGE, notrack);
    nft_add_rule(nft, out, "jump %s", notrack);
    if (builder->ruleset->settings.synflood) {
        NftChain *synflood = nft_add_chain(nft, FW_NFT_INET, "base.synflood", NULL);

        add_synflood(builder, synflood, 4);
        add_synflood(builder, synflood, 6);
        /* What a VM sends is counted where it arrives. */
        nft_add_rule(nft, in, IS_SYN " iifname != \"lo\" meta mark & 0x%x == 0 jump %s",
                     MARK_FROM_VM, synflood->name);
    }
}

static char *
helper_declaration(const FwHelper *helper)
{
    return g_strdup_printf("type \"%s\" protocol %s; l3proto %s;", helper->name,
                           helper->protocol == 6 ? "tcp" : "udp",
                           helper->ipv4_only ? "ip" : "inet");
}

char *
fw_nft_probe_helper(const FwHelper *helper)
{
    g_autofree char *declaration = helper_declaration(helper);

    return g_strdup_printf("table inet " FW_NFT_TABLE " { ct helper base.probe { %s }; }\n",
                           declaration);
}

static void
add_helpers(NftBuilder *builder, const FwNftOptions *options)
{
    FwNft *nft = builder->nft;
    const GArray *helpers = builder->ruleset->settings.helpers;

    if (helpers == NULL || helpers->len == 0) {
        return;
    }
    NftChain *chains[] = {
        add_hook(nft, FW_NFT_INET, "base.helpers.prerouting", "prerouting", PRIORITY_HELPER),
        add_hook(nft, FW_NFT_INET, "base.helpers.output", "output", PRIORITY_HELPER),
    };
    for (guint i = 0; i < helpers->len; i++) {
        const FwHelper *helper = &g_array_index(helpers, FwHelper, i);
        g_autofree char *name = g_strconcat("base.helper.", helper->name, NULL);
        g_autofree char *declaration = helper_declaration(helper);

        if (nft_find_object(nft, FW_NFT_INET, name) != NULL
            || (options->missing_helpers != NULL
                && g_strv_contains(options->missing_helpers, helper->name))) {
            continue;
        }
        nft_add_object(nft, FW_NFT_INET, "ct helper", name, declaration);
        for (size_t k = 0; k < G_N_ELEMENTS(chains); k++) {
            nft_add_rule(nft, chains[k], "%s%s dport %u ct helper set \"%s\"",
                         helper->ipv4_only ? "meta nfproto ipv4 " : "",
                         helper->protocol == 6 ? "tcp" : "udp", helper->port, name);
        }
    }
}

/* ------------------------------------------------------------------ the inet table */

static void
add_reject(FwNft *nft)
{
    static const char *const rules[] = {
        "meta pkttype 1-2 drop",
        "ip daddr 224.0.0.0/3 drop",
        "ip6 daddr ff00::/8 drop",
        "meta l4proto { icmp, ipv6-icmp } drop",
        "meta l4proto tcp reject with tcp reset",
        "meta l4proto udp reject with icmpx type port-unreachable",
        "meta nfproto ipv4 reject with icmp type host-prohibited",
        "reject with icmpx type admin-prohibited",
    };
    NftChain *chain = nft_add_chain(nft, FW_NFT_INET, NFT_REJECT, NULL);

    /* A reset would end a connection of the VM that the frame is meant for. */
    nft_add_rule(nft, chain, "iifgroup %d meta mark & 0x%x != 0 drop", FW_GROUP_BRIDGE,
                 MARK_NOT_FOR_VM);
    for (size_t i = 0; i < G_N_ELEMENTS(rules); i++) {
        nft_add_rule(nft, chain, "%s", rules[i]);
    }
}

/* A probe that reaches its VM through a router has lost its mark. So the host remembers the
 * connection of each marked packet for a moment, and the rules match that. */
static void
remember_probes(FwNft *nft, NftChain *output)
{
    for (int family = 4; family <= 6; family += 2) {
        g_autofree char *name = g_strdup_printf(NFT_PROBES ".v%d", family);
        g_autofree char *declaration = g_strdup_printf(
            "type ipv%d_addr . inet_service . ipv%d_addr . inet_service; size 8192; "
            "flags dynamic,timeout; timeout 3s;",
            family, family);

        nft_add_object(nft, FW_NFT_INET, "set", name, declaration);
        nft_add_rule(nft, output, "meta mark 0x%x update @%s { %s }", FLOW_PROBE_MARK, name,
                     family == 4 ? NFT_PROBE_KEY_4 : NFT_PROBE_KEY_6);
    }
}

void
nft_add_hooks(NftBuilder *builder, const FwNftOptions *options)
{
    FwNft *nft = builder->nft;
    const FwRuleset *ruleset = builder->ruleset;
    NftChain *zone = add_hook(nft, FW_NFT_INET, "base.zone", "prerouting", PRIORITY_ZONE);
    NftChain *input = add_hook(nft, FW_NFT_INET, "base.input", "input", PRIORITY_FILTER);
    NftChain *output = add_hook(nft, FW_NFT_INET, "base.output", "output", PRIORITY_FILTER);
    NftChain *forward = add_hook(nft, FW_NFT_INET, "base.forward", "forward", PRIORITY_FILTER);

    nft_add_map(nft, FW_NFT_INET, NFT_ZONES, "typeof iifname : ct zone;");
    accept_vnet_frames(builder, options, zone, false);
    nft_add_rule(nft, zone, "ct zone set iifname map @" NFT_ZONES);
    add_reject(nft);
    nft_add_rule(nft, input, "goto %s", nft_use_chain(builder, ruleset->host_in));
    remember_probes(nft, output);
    nft_add_rule(nft, output, "goto %s", nft_use_chain(builder, ruleset->host_out));
    add_raw_hooks(builder);
    add_helpers(builder, options);

    nft_add_rule(nft, forward, "iifgroup %d goto %s", FW_GROUP_BRIDGE, add_nics(builder, options));
    accept_vnet_frames(builder, options, forward, true);
    nft_add_rule(nft, forward, "goto %s", nft_use_chain(builder, ruleset->host_forward));
    add_vnets(builder, options);
    add_bridge_hooks(nft, options);
}
