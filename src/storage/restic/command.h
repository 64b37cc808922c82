#pragma once
#include "storage/restic/store.h"
#include "sys/process.h"

/* Runs the program restic. The secrets go into its environment, never onto its command line. */

enum { RESTIC_STALL_MS = 10 * 60 * 1000 };

/** restic_command_check_installed: Errors: Q_ERROR_UNSUPPORTED, with the name of the package */
[[nodiscard]] bool restic_command_check_installed(GError **error);

/* Both (transfer full). @words: "check", …, NULL. The environment is to be added to ours. */
char **restic_command_argv(const ResticStore *store, const char *const *words);
char **restic_command_env(const ResticStore *store, const char *repository);

/** restic_command_copy_env: (transfer full): names @repository of @source as the one that
 *  `restic copy` reads. Errors: Q_ERROR_UNSUPPORTED if that needs rclone, which is missing */
char **restic_command_copy_env(const ResticStore *source, const char *repository,
                               const ResticStore *target, GError **error);

/** restic_command_reason: (transfer full): the lines of restic's @output that say why it failed */
char *restic_command_reason(const char *output);

/**
 * restic_command_run:
 * @options: (nullable): the environment for @store and a limit for stalls are added
 * @error: Q_ERROR_IO if restic has failed; q_error_quote() has all of its standard error
 */
bool restic_command_run(const ResticStore *store, const char *repository, const char *const *words,
                        const QRunOptions *options, GError **error);

/** restic_command_was_started: whether @pid is that of the last prune or check that this node has
 *  run in @repository, unless that has succeeded */
bool restic_command_was_started(const ResticStore *store, const char *repository, pid_t pid);
