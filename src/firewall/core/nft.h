#pragma once
#include "firewall/core/ruleset.h"

/*
 * A ruleset as the content of the tables `inet quorate` and `bridge quorate`, and the commands in
 * `nft -f` syntax that get the kernel there. docs/internals/firewall.md follows a packet through.
 */
typedef struct FwNft FwNft;

#define FW_NFT_TABLE "quorate"

enum { FW_NFT_LOG_GROUP = 7166 }; /* of NFLOG; the prefix is "VMID LEVEL CHAIN|WHAT|ORIGIN" */

/* The packet mark of a frame that leaves a NIC's firewall bridge, having passed all rules. */
#define FW_NFT_MARK_PASSED 0x70000000u

typedef enum { FW_NFT_INET, FW_NFT_BRIDGE, FW_NFT_FAMILIES } FwNftFamily;

typedef struct {
    bool marks_passed; /* set FW_NFT_MARK_PASSED, for a tc filter that requires and removes it */
    bool host_only;    /* leave out the NICs and vnets */
    /* (nullable): vnet -> the MAC address of its bridge, as text. A vnet that is missing here is
     * filtered only where it is routed. */
    GHashTable *vnet_macs;
    const char *const *missing_helpers; /* (nullable): conntrack helpers that the kernel lacks */
} FwNftOptions;

/** fw_nft_new: @options (nullable). Returns: (transfer full): independent of both arguments; it has
 *  no tables if the firewall is off */
FwNft *fw_nft_new(const FwRuleset *ruleset, const FwNftOptions *options);
void fw_nft_free(FwNft *nft);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(FwNft, fw_nft_free)

bool fw_nft_has_tables(const FwNft *nft);

/** fw_nft_set_zone: gives the traffic of @bridge the conntrack zone @zone; 0: the host's.
 *  @commands (nullable): gets what makes the same change in the kernel */
void fw_nft_set_zone(FwNft *nft, const char *bridge, uint16_t zone, GString *commands);

/* The counters of the rules in the kernel. */
typedef struct FwNftCounters FwNftCounters;

typedef struct {
    uint64_t packets, bytes;
} FwCount;

FwNftCounters *fw_nft_counters_new(void);
void fw_nft_counters_free(FwNftCounters *counters);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(FwNftCounters, fw_nft_counters_free)

/** fw_nft_counters_add: the next rule of @chain. @comment (nullable) */
void fw_nft_counters_add(FwNftCounters *counters, FwNftFamily family, const char *chain,
                         const char *comment, FwCount count);

/** fw_nft_counters_match: whether the kernel has the rules of @nft and no others, as far as their
 *  chains, positions and comments show */
bool fw_nft_counters_match(const FwNftCounters *counters, const FwNft *nft);

/** fw_nft_counting_chains: Returns: (transfer container) (element-type utf8): the chains of the
 *  inet table with a rule that counts for an origin that begins with @prefix */
GPtrArray *fw_nft_counting_chains(const FwNft *nft, const char *prefix);

/** fw_nft_counters_sum: Returns: (transfer full): origin -> FwCount, of the rules that count */
GHashTable *fw_nft_counters_sum(const FwNftCounters *counters, const FwNft *nft);

/*
 * In the following, @old is what the kernel has, and @counters (nullable) were read from it. A rule
 * of @nft starts with the counter of the equal rule of @old, even if its line has moved.
 */

/** fw_nft_replace: Returns: (transfer full): one transaction that replaces both tables, whatever
 *  they contain. @old (nullable) */
char *fw_nft_replace(const FwNft *nft, const FwNft *old, const FwNftCounters *counters);

/** fw_nft_difference: Returns: (transfer full): one transaction that touches only the chains and
 *  set elements that differ; "" if there are none */
char *fw_nft_difference(const FwNft *nft, const FwNft *old, const FwNftCounters *counters);

/** fw_nft_changed_chains: Returns: (transfer container) (element-type utf8): the chains of the
 *  inet table whose counters fw_nft_difference() needs */
GPtrArray *fw_nft_changed_chains(const FwNft *nft, const FwNft *old);

/** fw_nft_text: Returns: (transfer full): fw_nft_replace() of @ruleset, for people to read */
char *fw_nft_text(const FwRuleset *ruleset);

/** fw_nft_probe_helper: Returns: (transfer full): commands whose dry run succeeds if the kernel has
 *  @helper */
char *fw_nft_probe_helper(const FwHelper *helper);
