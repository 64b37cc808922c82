#pragma once
#include "guest/confine/restriction.h"

/* QEMU's command line for a confined start: descriptors instead of paths, and the restriction. */

typedef enum {
    CONFINE_STRICT,
    CONFINE_FILTER, /* as root, with the system call filter: the node cannot change the user */
    CONFINE_NOTHING,
} ConfineMode;

typedef struct {
    uint32_t vmid;
    const GPtrArray *argv; /* as for an unconfined QEMU */
    bool postcopy;         /* it may receive a VM ahead of its memory */
} ConfineOptions;

typedef struct ConfinedCommand ConfinedCommand;

/** confined_command_new: CONFINE_STRICT needs confinement_begin(). */
ConfinedCommand *confined_command_new(const ConfineOptions *options, ConfineMode mode);
void confined_command_free(ConfinedCommand *command);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ConfinedCommand, confined_command_free)

/** confined_command_launch: opens the files and runs QEMU, as guest_launch() does. It records the
 *  limits of the confinement. */
bool confined_command_launch(ConfinedCommand *command, const char *variable, int timeout_ms,
                             bool urgent, char **output, GError **error);
