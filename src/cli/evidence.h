#pragma once
#include "base/json.h"

/** cli_evidence_text: (transfer full): a table with a line for each of the "vms" of @verdict */
char *cli_evidence_text(JsonObject *verdict);
