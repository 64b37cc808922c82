#pragma once
#include "base/json.h"
#include "cluster/link_flaps.h"

/*
 * What a node tells the others of its links, as a status key:
 * {"time":1790000000,"state":{"node":"node1","up":{"2":3,"3":1},"flapping":1}}; "up" has a bit for
 * each link that carries, by the id of the node at its other end. "passive":true is added
 * if the running Corosync uses one link at a time.
 */
#define LINK_REPORT_KEY "links"
enum { LINK_REPORT_GOOD_S = 35 }; /* three samples: who has stopped telling is not believed */

typedef enum { LINK_UNKNOWN, LINK_UP, LINK_DOWN } LinkState;

/** link_report_text: @peers: (element-type LinkPeer). @flapping: a link; -1: none. @now_s: wall
 *  Returns: (transfer full) */
char *link_report_text(const char *node, const GArray *peers, int flapping, int64_t now_s);

/** link_report_parse: Returns: (transfer full) (nullable): its state; NULL: @text is NULL, no
 *  report, or from more than LINK_REPORT_GOOD_S before or after @now_s */
JsonObject *link_report_parse(const char *text, int64_t now_s);

/* @state: (nullable): of link_report_parse() */
LinkState link_report_link(JsonObject *state, uint32_t peer_id, int link);
bool link_report_flaps(JsonObject *state, int link);
bool link_report_is_passive(JsonObject *state);
