#pragma once
#include "firewall/core/nft.h"

/* nft.c holds the tables, nft_rules.c and nft_hooks.c fill them, nft_commands.c writes them out. */

typedef struct {
    const char *match;  /* may be empty */
    const char *action; /* what follows the counter */
    const char *origin; /* NULL: the rule has neither a counter nor a comment */
    bool counted;
} NftRule;

typedef struct {
    const char *name;
    const char *hook; /* the declaration of a base chain, or NULL */
    GArray *rules;    /* NftRule */
} NftChain;

enum { NFT_ALL_LENGTHS = -1 };

/* A set, map or conntrack helper. Its name determines its declaration. */
typedef struct {
    const char *keyword; /* "set", "map" or "ct helper" */
    const char *name;
    const char *declaration;
    GArray *prefixes;    /* (nullable) QCidr, sorted */
    int length;          /* the set has only the prefixes of this length, or NFT_ALL_LENGTHS */
    GHashTable *entries; /* (nullable): of a map, interface name -> value */
} NftObject;

typedef struct {
    GPtrArray *chains, *objects; /* in the order of their creation */
    GHashTable *chain_names, *object_names;
} NftTable;

struct FwNft {
    bool enabled;
    NftTable tables[FW_NFT_FAMILIES];
    GStringChunk *strings;
};

struct FwNftCounters {
    GHashTable *chains[FW_NFT_FAMILIES]; /* name -> GArray of NftCounter */
};

typedef struct {
    guint comment_hash;
    FwCount count;
} NftCounter;

#define NFT_PROBES "base.probes" /* the connections of this node's health probes */
#define NFT_PROBE_KEY_4 "ip saddr . tcp sport . ip daddr . tcp dport"
#define NFT_PROBE_KEY_6 "ip6 saddr . tcp sport . ip6 daddr . tcp dport"
#define NFT_ZONES "base.zones"
#define NFT_REJECT "base.reject"

/* ---- nft.c. The strings that these functions are given are copied. */

const char *nft_printf(FwNft *nft, const char *format, ...) G_GNUC_PRINTF(2, 3);
NftChain *nft_add_chain(FwNft *nft, FwNftFamily family, const char *name, const char *hook);
NftChain *nft_find_chain(const FwNft *nft, FwNftFamily family, const char *name);
void nft_add_rule(FwNft *nft, NftChain *chain, const char *format, ...) G_GNUC_PRINTF(3, 4);
NftObject *nft_add_object(FwNft *nft, FwNftFamily family, const char *keyword, const char *name,
                          const char *declaration);
NftObject *nft_find_object(const FwNft *nft, FwNftFamily family, const char *name);
NftObject *nft_add_map(FwNft *nft, FwNftFamily family, const char *name, const char *declaration);

/** nft_counter: Returns: (nullable): that of rule number @index of @chain, if the kernel has it */
const FwCount *nft_counter(const FwNftCounters *counters, const NftChain *chain, guint index);

/* ---- nft_rules.c */

typedef struct {
    FwNft *nft;
    const FwRuleset *ruleset;
    GHashTable *parts[FW_NFT_FAMILIES]; /* FwSet -> GArray of NftSetPart */
} NftBuilder;

/* One of the nftables sets that make up an address set. The test is "FIELD<mask> @<name>". */
typedef struct {
    const char *mask; /* "" or " & 255.255.255.0" */
    const char *name;
} NftSetPart;

/** nft_use_set: adds @set to the table. Returns: (transfer none) (element-type NftSetPart) */
GArray *nft_use_set(NftBuilder *builder, FwNftFamily family, const FwSet *set);

/** nft_use_chain: adds @chain, and what it refers to, to the inet table. Returns: its name */
const char *nft_use_chain(NftBuilder *builder, const FwChain *chain);

/* ---- nft_commands.c */

bool nft_same_chain(const NftChain *a, const NftChain *b);
bool nft_same_prefixes(const GArray *a, const GArray *b);

/* ---- nft_hooks.c */

void nft_add_hooks(NftBuilder *builder, const FwNftOptions *options);
