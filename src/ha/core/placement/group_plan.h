#pragma once
#include "ha/core/placement/placement.h"
#include "ha/core/rules/affinity.h"

/*
 * The joint placement of the groups that keep-separate rules connect (search.h), for one round.
 * placement.c ranks the nodes for one resource; the plan vetoes a node if taking it would leave
 * more VMs down or migrate more of them, and tells a healthy group when it has to make room.
 *
 * A plan is made on first use, from the status alone, so that a new master continues it.
 */

typedef enum {
    HA_PLAN_FREE,      /* it may stay, or move where that harms no other group */
    HA_PLAN_OPEN,      /* it needs a node: it is down, split, or where it must not be */
    HA_PLAN_DISPLACED, /* it has to make room for another group */
} HaPlanRole;

HaPlanRole group_plan_role(HaRound *round, const HaGroup *group);
/** group_plan_moves: a plan that exists already moves @group. Makes no plan, so it is cheap. */
bool group_plan_moves(const HaRound *round, const HaGroup *group);
/** group_plan_decided: the node that was chosen for @group in this round, or NULL */
const char *group_plan_decided(const HaRound *round, const HaGroup *group);
/** group_plan_permits: @voluntary: @group does not have to move */
[[nodiscard]] bool group_plan_permits(HaRound *round, const HaGroup *group, const char *node,
                                      bool voluntary);
/** group_plan_node: where the plan has @group; NULL if it found no node */
const char *group_plan_node(HaRound *round, const HaGroup *group);
/** group_plan_is_swap: the planned node of @group is held by groups that wait for @group's own */
bool group_plan_is_swap(HaRound *round, const HaGroup *group);
/** group_plan_makes_room_for: a resource that the plan sends to the node that @group leaves, or
 * NULL */
const char *group_plan_makes_room_for(HaRound *round, const HaGroup *group);

/** group_plan_keep: @group stays on the node that was just permitted; the others adapt to that. */
void group_plan_keep(HaRound *round, const HaGroup *group);
/** group_plan_update: @service has changed its state, node or target. */
void group_plan_update(HaRound *round, const HaService *service);

/** group_plan_covers: @service is to run, and its state lets HA move it */
bool group_plan_covers(HaRound *round, const HaService *service);
/** group_plan_waits: a node is planned for @service, and another resource has to leave that first
 */
bool group_plan_waits(HaRound *round, const HaService *service);
/** group_plan_explain: (transfer full): why @service waits or found no node; NULL if the plan has
 * no part in that */
char *group_plan_explain(HaRound *round, const HaService *service);
