#pragma once

/** http_session_upkeep_start: keeps quorate-apid's list of ended sessions current, and publishes
 *  those that have ended on this node while it had no quorum. */
void http_session_upkeep_start(void);
