#pragma once
#include "base/error.h"

/*
 * The update's shell command, with the standard output and error of this process. It outlives a
 * caller that is killed, because half a package upgrade is worse than a whole one. The next caller
 * then takes over its supervision. Callers exclude each other with update_task_lock().
 */
typedef struct {
    const char *record_path; /* exists while a command may be running; must not survive a reboot */
    bool (*must_stop)(gpointer data); /* polled each second; SIGTERM also stops the command */
    gpointer data;
} CommandWatch;

/**
 * update_command_run:
 *
 * Waits for an earlier command, then runs @command. Stopping it also stops all its descendants.
 *
 * Errors: Q_ERROR_IO: its status is not 0; Q_ERROR_TIMEOUT; Q_ERROR_BUSY: it was stopped
 */
bool update_command_run(const CommandWatch *watch, const char *command, int64_t timeout_s,
                        GError **error);

/** update_command_await: until no process of an interrupted caller's command is left.
 *  Errors: Q_ERROR_TIMEOUT and Q_ERROR_BUSY, as above */
bool update_command_await(const CommandWatch *watch, GError **error);

/** update_needs_reboot: a package has asked for one, or a newer kernel would boot. */
bool update_needs_reboot(void);
