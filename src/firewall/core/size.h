#pragma once
#include "firewall/core/resolve.h"

/*
 * How many nftables rules a file becomes, found without compiling it. Lists, macros, large sets and
 * groups multiply a line, so the size of a file does not limit that. The results are upper bounds,
 * and the same on every node.
 */

#define FW_FILE_RULES_MAX 50000
#define FW_VM_RULES_MAX 70000 /* a file at its limit on one NIC, with 1 MiB of addresses */
#define FW_NODE_RULES_MAX 500000

enum {
    /* A rule with several lists is written out up to this many combinations. Beyond that each list
     * gets a chain, so that the size is the sum of the lists and not their product. */
    FW_COMBINATIONS_MAX = 32,
    /* A set with more prefixes needs one rule for each prefix length: libnftables reads all
     * interval sets back for every command. */
    FW_INTERVAL_SET_MAX = 256,
    FW_PREFIXES_PER_RULE = 4, /* loading them takes about as long as loading one rule */
};

/* Remembers the sizes of sets and groups. It must not outlive their files. */
typedef struct FwSizer FwSizer;

FwSizer *fw_sizer_new(void);
void fw_sizer_free(FwSizer *sizer);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(FwSizer, fw_sizer_free)

/** fw_size_of_rule: @rule is a rule of `scope->file`. A GROUP rule counts as 1. */
uint64_t fw_size_of_rule(FwSizer *sizer, const FwScope *scope, const FwResolvedRule *rule);

uint64_t fw_size_of_group(FwSizer *sizer, const FwScope *scope, const FwSection *group);

/** fw_size_of_sets: the prefixes in all sets of `scope->file`, expressed in rules */
uint64_t fw_size_of_sets(FwSizer *sizer, const FwScope *scope);

/** fw_size_parts_of_set: how many rules one rule becomes by naming @set */
uint64_t fw_size_parts_of_set(FwSizer *sizer, const FwScope *scope, const FwSection *set);
