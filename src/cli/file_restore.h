#pragma once
#include "cli/cli.h"

/* For pvesm file-list and file-download. */
bool cli_encode_path(JsonObject *raw, GError **error);
int cli_show_files(const CliCall *call, JsonNode *answer);
