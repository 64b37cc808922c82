#pragma once
#include "ops/ops.h"

/*
 * The tokens of `pvecm token`. A node that has missed a key rotation may be the one that the others
 * need for quorum, so `pvecm fetch-keys` cannot depend on a write to /etc/pve. Without quorum, a
 * member stores new tokens and spent ones in /run.
 */

/** rotation_token_add: Errors: Q_ERROR_NO_QUORUM, unless a node has missed a rotation */
[[nodiscard]] bool rotation_token_add(Ops *ops, const char *secret, int64_t ttl_s, GError **error);

/** rotation_token_spend: for `pvecm fetch-keys`. Errors: Q_ERROR_DENIED */
[[nodiscard]] bool rotation_token_spend(CfsClient *cfs, const char *secret, GError **error);

/** rotation_tokens_commit: removes the cluster's tokens that were spent without quorum. */
[[nodiscard]] bool rotation_tokens_commit(CfsClient *cfs, GError **error);
