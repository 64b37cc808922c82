#pragma once
#include "ha/core/model/status.h"
#include "ha/core/rules/rules.h"

/*
 * Whom a move by hand concerns (docs/internals/ha.md): the master asks before it carries one out,
 * and who asks for it is told at once.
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
