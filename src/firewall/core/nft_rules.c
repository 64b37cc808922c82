#include <string.h>
#include "firewall/core/nft_priv.h"
#include "firewall/core/size.h"

/* The chains and sets of a ruleset in nftables syntax. No rule has an anonymous set: thousands of
 * those make a load several times slower. */

enum {
    /* The kernel fills a hash set of a declared size twice as fast as one that it has to grow. */
    LARGE_SET_MIN = 8192,
    LARGE_SET_SIZE = 196608,
    LENGTHS = 129,
    ORIGIN_MAX = 127, /* of a comment, and of a log prefix */
    INTERFACE_MAX = 15,
    LOG_BURST_MAX = 200000, /* the kernel refuses a burst worth more than 2^64 ns, here at 1/day */
};

/* ------------------------------------------------------------------ sets */

static const char *
mask_text(FwNft *nft, uint8_t family, int length)
{
    QCidr ones = { .address.family = family, .length = (uint8_t)length };
    char text[Q_IP_TEXT_MAX];

    if (length == q_ip_bits(&ones.address)) {
        return "";
    }
    memset(ones.address.bytes, 0xff, (size_t)q_ip_bits(&ones.address) / 8);
    QCidr mask = q_cidr_network(&ones);
    return nft_printf(nft, " & %s", q_ip_text(&mask.address, text));
}

static void
add_part(FwNft *nft, FwNftFamily family, const FwSet *set, int length, bool large, GArray *parts)
{
    bool intervals = length == NFT_ALL_LENGTHS;
    g_autofree char *name =
        intervals ? g_strdup(set->name)
                  : g_strdup_printf("%s_%d%s", set->name, length, large ? ".large" : "");
    g_autofree char *declaration =
        large ? g_strdup_printf("type ipv%d_addr; size %d;", set->family, LARGE_SET_SIZE)
              : g_strdup_printf("type ipv%d_addr;%s", set->family,
                                intervals ? " flags interval;" : "");
    NftObject *object = nft_add_object(nft, family, "set", name, declaration);
    NftSetPart part = { intervals ? "" : mask_text(nft, set->family, length), object->name };

    object->prefixes = g_array_ref(set->prefixes);
    object->length = length;
    g_array_append_val(parts, part);
}

/* One interval set if it is small and has a network, else a hash set for each prefix length. */
GArray *
nft_use_set(NftBuilder *builder, FwNftFamily family, const FwSet *set)
{
    GArray *parts = g_hash_table_lookup(builder->parts[family], set);
    int bits = set->family == 4 ? 32 : 128;
    guint counts[LENGTHS] = { 0 };
    /* At boot, addresses are added to these two by name. */
    bool intervals =
        strcmp(set->name, FW_SET_NODES_4) == 0 || strcmp(set->name, FW_SET_NODES_6) == 0;

    if (parts != NULL) {
        return parts;
    }
    parts = g_array_new(FALSE, FALSE, sizeof(NftSetPart));
    g_hash_table_insert(builder->parts[family], (gpointer)set, parts);
    counts[bits] = set->prefixes->len == 0;
    for (guint i = 0; i < set->prefixes->len; i++) {
        int length = g_array_index(set->prefixes, QCidr, i).length;

        counts[length]++;
        intervals = intervals || (length < bits && set->prefixes->len <= FW_INTERVAL_SET_MAX);
    }
    if (intervals) {
        add_part(builder->nft, family, set, NFT_ALL_LENGTHS, false, parts);
    }
    for (int length = bits; !intervals && length >= 0; length--) {
        if (counts[length] > 0) {
            add_part(builder->nft, family, set, length,
                     counts[length] >= LARGE_SET_MIN && counts[length] <= LARGE_SET_SIZE, parts);
        }
    }
    return parts;
}

/* ------------------------------------------------------------------ conditions */

/* @part: of the set, if @match has one */
static void
append_address(GString *text, uint8_t family, const char *field, const FwAddressMatch *match,
               const NftSetPart *part)
{
    if (match->kind == FW_ADDRESS_ANY) {
        return;
    }
    g_string_append(text, family == 4 ? "ip " : "ip6 ");
    g_string_append(text, field);
    if (part != NULL) {
        g_string_append(text, part->mask);
        g_string_append(text, " @");
        g_string_append(text, part->name);
    } else if (match->kind == FW_ADDRESS_RANGE) {
        fw_append_ip(g_string_append_c(text, ' '), &match->prefix.address);
        fw_append_ip(g_string_append_c(text, '-'), &match->last);
    } else {
        QCidr network = q_cidr_network(&match->prefix);
        fw_append_cidr(g_string_append_c(text, ' '), &network);
    }
    g_string_append_c(text, ' ');
}

static void
append_ports(GString *text, const char *header, const char *field, const FwPorts *ports)
{
    if (!ports->given) {
        return;
    }
    g_string_append(text, header);
    fw_append_number(g_string_append(text, field), ports->first);
    if (ports->last != ports->first) {
        fw_append_number(g_string_append_c(text, '-'), ports->last);
    }
    g_string_append_c(text, ' ');
}

static void
append_transport(GString *text, const FwRule *rule)
{
    const char *header = rule->protocol == 6 ? "tcp" : rule->protocol == 17 ? "udp" : "th";
    const char *icmp = rule->family == 4 ? "icmp" : "icmpv6";
    bool implied = rule->icmp.has_type || rule->tcp_flags.mask != 0
                   || ((rule->sport.given || rule->dport.given) && strcmp(header, "th") != 0);

    if (rule->protocol != 0 && !implied) {
        g_string_append_printf(text, "meta l4proto %u ", rule->protocol);
    }
    append_ports(text, header, " sport ", &rule->sport);
    append_ports(text, header, " dport ", &rule->dport);
    if (rule->icmp.has_type) {
        g_string_append_printf(text, "%s type %u ", icmp, rule->icmp.type);
    }
    if (rule->icmp.has_code) {
        g_string_append_printf(text, "%s code %u ", icmp, rule->icmp.code);
    }
    if (rule->tcp_flags.mask != 0) {
        g_string_append_printf(text, "tcp flags & 0x%x %s 0x%x ", rule->tcp_flags.mask,
                               rule->tcp_flags.negate ? "!=" : "==", rule->tcp_flags.value);
    }
}

static void
append_match(GString *text, const FwRule *rule, const NftSetPart *source, const NftSetPart *dest)
{
    if (rule->in_interface != NULL) {
        g_string_append_printf(text, "%s \"%s\" ", rule->in_vrf ? "meta sdifname" : "iifname",
                               rule->in_interface);
    }
    if (rule->out_interface != NULL) {
        g_string_append_printf(text, "oifname \"%s\" ", rule->out_interface);
    }
    if (rule->from_host || rule->to_host) {
        g_string_append(text, rule->from_host ? "meta iif 0 " : "meta oif 0 ");
    }
    if (rule->link_broadcast) {
        g_string_append(text, "meta pkttype 1-2 "); /* broadcast and multicast */
    }
    if (rule->state != FW_STATE_ANY) {
        g_string_append(text, rule->state == FW_STATE_INVALID ? "ct state invalid "
                                                              : "ct state established,related ");
    }
    if (rule->family != 0 && rule->source.kind == FW_ADDRESS_ANY
        && rule->dest.kind == FW_ADDRESS_ANY) {
        g_string_append(text, rule->family == 4 ? "meta nfproto ipv4 " : "meta nfproto ipv6 ");
    }
    append_address(text, rule->family, "saddr", &rule->source, source);
    append_address(text, rule->family, "daddr", &rule->dest, dest);
    append_transport(text, rule);
    if (rule->is_probe) {
        g_string_append(text, rule->family == 4 ? NFT_PROBE_KEY_4 " @" NFT_PROBES ".v4 "
                                                : NFT_PROBE_KEY_6 " @" NFT_PROBES ".v6 ");
    }
}

/* ------------------------------------------------------------------ rules */

static const char *
action_text(NftBuilder *builder, const FwRule *rule)
{
    switch (rule->verdict) {
    case FW_ACCEPT:
        return "accept";
    case FW_DROP:
        return "drop";
    case FW_REJECT:
        return "goto " NFT_REJECT;
    case FW_JUMP:
        return nft_printf(builder->nft, "jump %s", nft_use_chain(builder, rule->target));
    case FW_RETURN:
        return "return";
    case FW_NOTRACK:
        return "notrack";
    }
    g_assert_not_reached();
}

/* A rule of its own: packets over the limit must still get the verdict. */
static void
add_log_rule(NftBuilder *builder, NftChain *chain, const FwRule *rule, const char *match)
{
    const FwSettings *settings = &builder->ruleset->settings;
    g_autofree char *prefix = g_strdup_printf("%u %u %s|%s|%s", rule->log.vmid, rule->log.level,
                                              rule->log.chain, rule->log.what, rule->origin);
    g_autofree char *limit = settings->log_limited
                                 ? g_strdup_printf("limit rate %" G_GINT64_FORMAT
                                                   "/%s burst %" G_GINT64_FORMAT " packets ",
                                                   settings->log_rate, settings->log_unit,
                                                   CLAMP(settings->log_burst, 1, LOG_BURST_MAX))
                                 : g_strdup("");

    if (!settings->log_limited || settings->log_rate > 0) {
        nft_add_rule(builder->nft, chain, "%s%slog prefix \"%.*s\" group %d", match, limit,
                     ORIGIN_MAX, prefix, FW_NFT_LOG_GROUP);
    }
}

static bool
can_match(const char *interface)
{
    return interface == NULL || strlen(interface) <= INTERFACE_MAX;
}

static void
add_rules(NftBuilder *builder, NftChain *chain, const FwRule *rule, GString *match)
{
    GStringChunk *strings = builder->nft->strings;
    GArray *sources = rule->source.kind == FW_ADDRESS_SET
                          ? nft_use_set(builder, FW_NFT_INET, rule->source.set)
                          : NULL;
    GArray *dests = rule->dest.kind == FW_ADDRESS_SET
                        ? nft_use_set(builder, FW_NFT_INET, rule->dest.set)
                        : NULL;
    NftRule made = {
        .action = action_text(builder, rule),
        .origin = g_string_chunk_insert_len(strings, rule->origin,
                                            (gssize)MIN(strlen(rule->origin), ORIGIN_MAX)),
        .counted = rule->counted,
    };

    for (guint s = 0; s < (sources != NULL ? sources->len : 1); s++) {
        for (guint d = 0; d < (dests != NULL ? dests->len : 1); d++) {
            g_string_truncate(match, 0);
            append_match(match, rule,
                         sources != NULL ? &g_array_index(sources, NftSetPart, s) : NULL,
                         dests != NULL ? &g_array_index(dests, NftSetPart, d) : NULL);
            if (rule->log.what != NULL) {
                add_log_rule(builder, chain, rule, match->str);
            }
            made.match = g_string_chunk_insert_len(strings, match->str, (gssize)match->len);
            g_array_append_val(chain->rules, made);
        }
    }
}

const char *
nft_use_chain(NftBuilder *builder, const FwChain *chain)
{
    NftChain *made = nft_find_chain(builder->nft, FW_NFT_INET, chain->name);

    if (made != NULL) {
        return made->name;
    }
    g_autoptr(GString) match = g_string_new(NULL);
    made = nft_add_chain(builder->nft, FW_NFT_INET, chain->name, NULL);
    for (guint i = 0; i < chain->rules->len; i++) {
        const FwRule *rule = &g_array_index(chain->rules, FwRule, i);

        if (can_match(rule->in_interface) && can_match(rule->out_interface)) {
            add_rules(builder, made, rule, match);
        }
    }
    return made->name;
}
