#pragma once
#include "cfs/client/client.h"
#include "monitor/core/acceptances.h"
#include "view/view.h"

/**
 * verdict_check:
 *
 * Runs all checks, and judges their findings. It needs no quorum. With quorum, it also removes
 * acceptances whose finding has ended (expiry.h).
 *
 * Returns: (transfer full): of verdict_judge(), with its "time" and the "node" that computed it
 */
JsonObject *verdict_check(CfsClient *cfs, ClusterView *view, GError **error);

/** verdict_check_with_evidence: the same, with "vms": evidence_json() for each VM */
JsonObject *verdict_check_with_evidence(CfsClient *cfs, ClusterView *view, GError **error);

/** verdict_evidence_of: (transfer full): evidence_json() of one VM, with the present "time". It
 *  runs no check. Errors: Q_ERROR_NOT_FOUND */
JsonObject *verdict_evidence_of(CfsClient *cfs, ClusterView *view, uint32_t vmid, GError **error);

/** verdict_accept: all of @selectors (%NULL-terminated) or none. Errors: see acceptances_add() */
bool verdict_accept(CfsClient *cfs, ClusterView *view, char **selectors,
                    const Acceptance *acceptance, GError **error);

/** verdict_reopen: Errors: see acceptances_remove() */
bool verdict_reopen(CfsClient *cfs, const char *selector, GError **error);
