#pragma once
#include "sys/process.h"

/* The files that a confined program may open, besides its own executable and shared libraries. */
typedef struct {
    const char *input;  /* for reading */
    const char *output; /* (nullable): for reading and writing; it must exist */
} QSandbox;

/**
 * q_sandbox_run: as q_run(), for a program that parses untrusted data
 *
 * The program cannot open other files (Landlock) or create sockets (seccomp); both fail with
 * EACCES. Of root's capabilities it keeps only CAP_DAC_OVERRIDE. @options->tick runs in another
 * thread, under the same restrictions.
 *
 * Errors: also Q_ERROR_UNSUPPORTED if the kernel cannot confine it; the program is then not run
 */
int q_sandbox_run(const QSandbox *sandbox, const char *const *argv, const QRunOptions *options,
                  char **out, char **err, GError **error);
