#pragma once
#include "ha/core/model/env.h"

/*
 * What the words of a story's commands mean where both worlds take them the same way: for the
 * managers' queue, and for the configuration of a service. @words: the command, ended by NULL.
 */

/** command_queued: (transfer full) (nullable): the line that it puts into the managers' queue:
 *  "service vm:100 migrate node2" → "migrate vm:100 node2"; NULL: it is none of these */
char *command_queued(char **words);

/** command_added: (transfer full) (nullable): the service of "service SID add NODE [STATE [1]]" */
HaConfig *command_added(char **words);
bool command_adds_running(char **words); /* its guest runs already: that 1 */

/** command_changes: changes @config as "service SID started|lock|set-…" says. Returns: false: it is
 *  none of these */
bool command_changes(HaConfig *config, char **words);

/** command_fails: whether an action of a service of type `fa` fails: its digits say how often in a
 *  row, in @place 2 for starts, 3 for moves, 4 for stops (0: never, else always); the 6th says on
 *  which node alone. @failures: "SID PLACE" → how often so far */
bool command_fails(GHashTable *failures, const char *sid, const char *node, size_t place);
