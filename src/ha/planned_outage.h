#pragma once

/*
 * A node announces that it may be cut off, as during a network change. The HA tolerance of all
 * nodes then grows by the announced time: any of them may lose its quorum, if a second node does
 * the same.
 */

/** planned_outage_parse: the seconds that the status key @text (nullable) announces; 0 if it is
 *  from another boot than @boot (nullable) */
int planned_outage_parse(const char *text, const char *boot);

/** planned_outage_announce: for this node, also across restarts of quorate-cfsd, until the result
 *  is freed or this process exits. */
typedef struct PlannedOutage PlannedOutage;
PlannedOutage *planned_outage_announce(int seconds);
void planned_outage_free(PlannedOutage *outage); /* NULL is fine */
