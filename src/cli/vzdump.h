#pragma once
#include "cli/cli.h"

extern const CliProgram cli_vzdump;
extern const CliProgram cli_qmrestore;

/** cli_resolve_archive: a CliCommand.prepare. Turns `archive` into what a task can open: a relative
 *  path becomes absolute, and "-" names this command's standard input. */
bool cli_resolve_archive(JsonObject *raw, GError **error);
