#pragma once
#include "ha/core/rules.h"

/* Groups of overlapping positive rules, as ha.md 9.3 has them: (element-type GPtrArray of HaRule),
 * borrowed rules, by lowest resource and id. No two groups share a resource. */
GPtrArray *ha_rules_positive_groups(GPtrArray *rules);

/* The enabled node rules by their resources: there may be as many rules as services. */
typedef struct HaNodeRules HaNodeRules;
HaNodeRules *ha_node_rules_new(GPtrArray *rules); /* borrows @rules, which must not change */
void ha_node_rules_free(HaNodeRules *index);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(HaNodeRules, ha_node_rules_free)

/* (transfer container): the rules that name one of @sids, in their order */
GPtrArray *ha_node_rules_of(const HaNodeRules *index, GPtrArray *sids);
guint ha_node_rules_count(const HaNodeRules *index, const char *sid);

/* Whether each of @rule's resources can have a node of its own, by the strict node rules of all. */
bool ha_rules_leave_room(const HaNodeRules *index, GPtrArray *groups, const HaRule *rule);
