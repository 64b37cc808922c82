#pragma once
#include "cli/cli.h"

/* The verdict (monitor/core/verdict.h) for people. All texts are (transfer full). */

int cli_show_verdict(const CliCall *call, JsonNode *answer);

/** cli_verdict_text: all findings with their IDs, for `pvecm verdict` */
char *cli_verdict_text(JsonObject *verdict);

/** cli_findings_text: the open ones of @findings with their advice, for `pvecm doctor` */
char *cli_findings_text(JsonArray *findings);

/** cli_verdict_doctor_text: the open findings and then the verdict, for `pvecm doctor` */
char *cli_verdict_doctor_text(JsonObject *verdict);

/** cli_verdict_status_text: `ha-manager status` for a terminal.
 *  @verbose: with the times of each node */
char *cli_verdict_status_text(JsonArray *rows, JsonObject *verdict, bool verbose);

/** cli_safety_text: `ha-manager safety` for a terminal */
char *cli_safety_text(JsonObject *admission);
