#pragma once
#include "sys/process.h"

/* The files that a confined program may open, besides its own executable and shared libraries. */
typedef struct {
    const char *input;  /* (nullable): for reading */
    const char *output; /* (nullable): for reading and writing; it must exist */
    char **inputs;      /* (nullable): more of the first kind */
    char **outputs;     /* (nullable): more of the second kind */
    bool has_network;   /* it may resolve names, and use TCP and UDP, from a privileged port too */
} QSandbox;

/** q_sandbox_name: (transfer full): the name by which the program opens the file @path. It cannot
 *  reach /proc/PID/fd/N, so that becomes the file's own path. If this path has come to mean another
 *  file, the program cannot open it. q_sandbox_run() applies this to its arguments. */
char *q_sandbox_name(const char *path);

/**
 * q_sandbox_run: as q_run(), for a program that parses untrusted data
 *
 * The program cannot open other files (Landlock) or create sockets (seccomp); both fail with
 * EACCES. Of root's capabilities it keeps only CAP_DAC_OVERRIDE. QSandbox.has_network relaxes both.
 *
 * Errors: also Q_ERROR_UNSUPPORTED if the kernel cannot confine it; the program is then not run
 */
int q_sandbox_run(const QSandbox *sandbox, const char *const *argv, const QRunOptions *options,
                  char **out, char **err, GError **error);

/** q_sandbox_enter: applies these restrictions to the calling thread, which then starts @program.
 *  They last until the thread ends. */
bool q_sandbox_enter(const QSandbox *sandbox, const char *program, GError **error);
