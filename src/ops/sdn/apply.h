#pragma once
#include "ops/ops.h"
#include "sdn/core/config.h"

typedef struct {
    const char *user;
    const char *lock_token; /* (nullable) */
    bool release_lock;
} SdnApplyOptions;

/**
 * sdn_apply:
 *
 * Makes the pending SDN configuration the running one. Every online node checks it first, and any
 * objection changes nothing. Then one update commits it, and each node's result is logged. If a
 * node fails in spite of its check, the previous configuration is committed again.
 */
bool sdn_apply(Ops *ops, const SdnApplyOptions *options, GError **error);

/** sdn_remove_vnet_rules: makes @txn remove the firewall files of the vnets of @before that are in
 *  neither @after nor @running. They would apply to a later vnet of the same name. */
void sdn_remove_vnet_rules(CfsClient *cfs, CfsTxn *txn, const SdnConfig *before,
                           const SdnConfig *after, const SdnConfig *running);
