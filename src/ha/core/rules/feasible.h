#pragma once
#include "ha/core/rules/affinity.h"

/* Whether any placement satisfies the hard rules: strict nodes, keep together, keep separate. */

typedef struct {
    GPtrArray *nodes; /* char * */
    int64_t work;     /* what is left for searching, in table cells read */
} HaFeasibility;

bool ha_group_has_node(const HaFeasibility *check, const HaGroup *group);
/** ha_set_repeated_group: a group that @set names twice, or NULL */
const HaGroup *ha_set_repeated_group(const HaApartSet *set);
/** ha_set_has_room: strict rules leave a node of its own for each group of @set */
bool ha_set_has_room(const HaFeasibility *check, const HaApartSet *set);

/** ha_component_is_feasible: @component (element-type HaGroup). False only with a proof: a search
 *  that uses up @check->work returns true. */
bool ha_component_is_feasible(HaFeasibility *check, GPtrArray *component);

/** ha_rules_minimal_conflict: reduces @rules (element-type HaRule), which no placement satisfies,
 * in place until removing any one more would make them feasible. */
void ha_rules_minimal_conflict(HaFeasibility *check, GPtrArray *rules);
