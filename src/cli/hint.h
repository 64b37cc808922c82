#pragma once
#include "cli/cli.h"

/*
 * Advice after wrong input: the valid form, the unit, the nearest spelling. Clients match the
 * error messages, so a hint is a line of its own. Each function returns (transfer full) zero or
 * more lines that begin with "hint: ".
 */

/** cli_hint_parameters: for the parameters of @method that @error blames */
char *cli_hint_parameters(const ApiMethod *method, const GError *error);

/** cli_hint_option: @typed: (nullable): the name of an option that @method does not have */
char *cli_hint_option(const ApiMethod *method, const char *typed);

/** cli_hint_command: @argv: words that name no command of @program */
char *cli_hint_command(const CliProgram *program, char **argv);

/** cli_hint_path: @path: one that has no method of @verb */
char *cli_hint_path(ApiVerb verb, const char *path);

/** cli_print_hint: writes @hint (transfer full) to standard error */
void cli_print_hint(char *hint);
