#pragma once
#include "ha/core/placement/placement.h"

/*
 * Keep-separate rules as a preference: between failure domains (`scope domain`), and between nodes
 * (`strict 0`). They forbid no node. They give each node a crowding, which counts the partners that
 * a group would share the node or its domain with, and which outranks priority and load.
 *
 * Partners count each other alike, and migrate one after the other. So each migration to a less
 * crowded node lowers the sum over all groups, and the migrations end.
 */

/** separation_crowding: (transfer full): by index of the load table; lower is better. NULL if it is
 *  0 on all nodes. @service: (nullable): the member of @group (nullable) that is placed */
int64_t *separation_crowding(HaRound *round, const HaGroup *group, const HaService *service);

/** separation_rank: of @node for @group; higher is better. Without @crowding, or on a node that is
 *  not online, it is the priority. */
int64_t separation_rank(const HaRound *round, const HaGroup *group, const int64_t *crowding,
                        const char *node);

/** separation_keep_least_crowded: removes the other nodes from @nodes (element-type utf8) */
void separation_keep_least_crowded(HaRound *round, const HaService *service, GPtrArray *nodes);

/** separation_excludes: one of @nodes is more crowded than @chosen, and has no lower priority */
bool separation_excludes(HaRound *round, const HaService *service, GPtrArray *nodes,
                         const char *chosen);

/** separation_is_less_crowded: @node, compared with the node of @service */
bool separation_is_less_crowded(HaRound *round, const HaService *service, const char *node);

/** separation_objection: (nullable): a rule that makes @node crowded for @service.
 *  @partner: (out): the resource that it is to be separate from */
const HaRule *separation_objection(HaRound *round, const HaService *service, const char *node,
                                   const HaService **partner);

/** separation_objection_text: (transfer full) (nullable): the same in words */
char *separation_objection_text(HaRound *round, const HaService *service, const char *node);

/** separation_is_left_to_partner: @service could migrate to a less crowded node, but a partner is
 *  migrating, or is the better one to leave. */
bool separation_is_left_to_partner(HaRound *round, const HaService *service);
