#pragma once
#include "cli/cli.h"

/* pvecm history, diff, revert and erase-history. */
int cli_show_history(const CliCall *call, JsonNode *answer);
int cli_show_diff(const CliCall *call, JsonNode *answer);
int cli_show_revert(const CliCall *call, JsonNode *answer);
int cli_show_erasure(const CliCall *call, JsonNode *answer);

/** cli_prepare_revert: with --since, the first word is the path */
bool cli_prepare_revert(JsonObject *raw, GError **error);
