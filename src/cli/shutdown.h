#pragma once
#include "cli/cli.h"

/** cli_show_shutdown: prints the plan; unless it was a dry run, then the progress of all nodes
 *  until this one begins to power off. */
int cli_show_shutdown(const CliCall *call, JsonNode *answer);

int cli_show_shutdown_status(const CliCall *call, JsonNode *answer);
