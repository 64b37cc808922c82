#pragma once
#include "cli/cli.h"

int cli_show_events(const CliCall *call, JsonNode *answer); /* its notes go to standard error */
int cli_show_summary(const CliCall *call, JsonNode *answer);
