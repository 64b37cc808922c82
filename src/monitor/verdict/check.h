#pragma once
#include "cfs/client/client.h"
#include "monitor/core/acceptances.h"
#include "view/view.h"

/**
 * verdict_check:
 *
 * Runs the doctor, and judges its findings and the recovery plan. It needs no quorum. With quorum,
 * it also removes acceptances whose finding has ended (expiry.h).
 *
 * Returns: (transfer full): the result of monitor_doctor() with the member "verdict": that of
 *   verdict_judge(), with its "time" and the "node" that computed it
 */
JsonObject *verdict_check(CfsClient *cfs, ClusterView *view, GError **error);

/** verdict_accept: all of @selectors (%NULL-terminated) or none. Errors: see acceptances_add() */
bool verdict_accept(CfsClient *cfs, ClusterView *view, char **selectors,
                    const Acceptance *acceptance, GError **error);

/** verdict_reopen: Errors: see acceptances_remove() */
bool verdict_reopen(CfsClient *cfs, const char *selector, GError **error);
