#pragma once
#include "access/core/ticket.h"
#include "cfs/client/client.h"

/*
 * Logging out. A session is a login and all tickets that renew it. Its end is stored on this node
 * first, and in /etc/pve as soon as there is quorum. Each process keeps the ended sessions in
 * memory. All functions are thread-safe.
 */
constexpr int SESSIONS_SINCE = 6; /* the cluster version from which tickets name their session */
#define SESSIONS_FILE "priv/ended-sessions"

/** sessions_check: does not wait, except for the first reading of the files.
 *  Errors: Q_ERROR_UNAUTHENTICATED if the session of @ticket has ended */
[[nodiscard]] bool sessions_check(const Ticket *ticket, GError **error);

/** sessions_has_ended: for a connection that @session has opened. It uses only what was read. */
[[nodiscard]] bool sessions_has_ended(const char *user, const char *session);

/** sessions_reload: reads the files again, and may wait for /etc/pve */
void sessions_reload(void);

/** sessions_end: ends the session of @ticket on this node. The caller has checked its signature. */
void sessions_end(const Ticket *ticket);

/** sessions_publish: ends on all nodes the sessions that have ended only on this one, if any */
[[nodiscard]] bool sessions_publish(CfsClient *cfs, GError **error);
