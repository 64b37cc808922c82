#pragma once
#include "ha/core/model/status.h"
#include "ha/core/rules/rules.h"

/*
 * The resources that a manual migration affects (docs/internals/ha.md). The master checks this
 * before it migrates, and the API reports it to the caller.
 */

/** ha_motion_blockers: (transfer container) (element-type utf8): services that @sid must be apart
 *  from and that are on @node or on their way there; sorted */
GPtrArray *ha_motion_blockers(const HaAffinity *affinity, const HaStatus *status, const char *sid,
                              const char *node);

/** ha_motion_companions: (transfer container) (element-type utf8): services that go along, as they
 *  are kept together with @sid and are not on @node nor on their way there; sorted */
GPtrArray *ha_motion_companions(const HaAffinity *affinity, const HaStatus *status, const char *sid,
                                const char *node);

/** ha_motion_allowed: no strict node rule keeps @sid from @node */
bool ha_motion_allowed(const HaAffinity *affinity, const char *sid, const char *node);
