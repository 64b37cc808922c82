#pragma once
#include "ha/core/placement/placement.h"
#include "ha/core/placement/planned_move.h"

/** round_check_move: ha_move_judge() for the started @service and the online @node. Moves in
 *  progress count, also those that this round has begun. */
HaMoveVerdict round_check_move(HaRound *round, const HaService *service, const char *node,
                               char **why);

/** round_own_move_backs_off: after a failure. round_own_move_waits() also covers locks. */
bool round_own_move_backs_off(HaRound *round, const HaService *service);

/** round_move_is_optional: @service works where it is, and can stay there for now */
bool round_move_is_optional(HaRound *round, const HaService *service);

/** round_move_lacks_memory: (transfer full) (nullable): why @service, which has a reason to migrate
 *  to *@target, stays for lack of memory there */
char *round_move_lacks_memory(HaRound *round, const HaService *service, const char **target);

/** round_memory_shortage: (transfer full) (nullable): round_lacks_memory() in words */
char *round_memory_shortage(HaRound *round, const HaService *service, const char *node);

/** round_move_wait: (transfer full) (nullable): why the migration of @service to *@target, which
 *  placement has chosen, does not begin */
char *round_move_wait(HaRound *round, const HaService *service, const char **target);
