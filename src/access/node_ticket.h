#pragma once
#include "base/json.h"

/*
 * The PVENODE ticket, by which root of one node calls another node. It is bound to the request and
 * to the receiver's boot, and dated by the receiver's CLOCK_BOOTTIME. It therefore expires after
 * 60 s whatever any system clock shows or does.
 *
 * Until the receiver's clock is known, the ticket is dated by cluster time instead.
 */

/**
 * node_ticket_new:
 * @request: "VERB PATH RECEIVER"
 * @clock: (nullable): the receiver's "clock" in cfsd's list of members
 *
 * Returns: (transfer full)
 */
char *node_ticket_new(const char *own_node, const char *request, JsonObject *clock, GError **error);

/** node_ticket_check: Errors: Q_ERROR_UNAUTHENTICATED
 *  Returns: (transfer full): the sending node */
char *node_ticket_check(const char *text, const char *request, GError **error);
