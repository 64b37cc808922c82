#pragma once
#include "cli/cli.h"

int cli_show_preflight(const CliCall *call, JsonNode *answer); /* one line for each consequence */
