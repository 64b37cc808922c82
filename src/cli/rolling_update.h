#pragma once
#include "cli/cli.h"

/* Printers of the commands `pvecm rolling-update...`. */

/** cli_show_update_plan: prints the plan; unless it was a dry run, follows the update. */
int cli_show_update_plan(const CliCall *call, JsonNode *plan);

int cli_show_update_status(const CliCall *call, JsonNode *answer);

/** cli_follow_update: prints new log lines until the update stops.
 *  Returns: 0 if it is done, or cancelled by this command */
int cli_follow_update(const CliCall *call, JsonNode *answer);
