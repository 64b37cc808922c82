#pragma once
#include "ops/ops.h"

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
