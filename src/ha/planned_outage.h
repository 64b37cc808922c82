#pragma once
#include "cluster/corosync_conf.h"

/*
 * A node announces that it may be cut off, as during a network change. Its HA tolerance then grows
 * by the announced time, and so does that of all nodes if they need its vote.
 */

/** planned_outage_parse: the seconds that the status key @text (nullable) announces; 0 if it is
 *  from another boot than @boot (nullable) */
int planned_outage_parse(const char *text, const char *boot);

/** planned_outage_extra_s: what is added to the tolerance of @node.
 *  @conf: (nullable). @online: the online nodes -> their announced seconds, which may be 0 */
int planned_outage_extra_s(const CorosyncConf *conf, GHashTable *online, const char *node);

/** planned_outage_announce: for this node, also across restarts of quorate-cfsd, until the result
 *  is freed or this process exits. */
typedef struct PlannedOutage PlannedOutage;
PlannedOutage *planned_outage_announce(int seconds);
void planned_outage_free(PlannedOutage *outage); /* NULL is fine */
