#pragma once
#include "guest/confine/restriction.h"

/* QEMU's command line for a confined start: descriptors instead of paths, and the restriction. */

/* A start tries them in this order. Only what root has configured can need a later one. */
typedef enum {
    CONFINE_STRICT,
    CONFINE_ANY_OWNER, /* with CAP_DAC_OVERRIDE, for the paths that Landlock allows */
    CONFINE_FILTER,    /* as root, with the system call filter */
    CONFINE_NOTHING,
} ConfineAttempt;

typedef struct {
    uint32_t vmid;
    const GPtrArray *argv; /* as for an unconfined QEMU */
    const char *args;      /* (nullable): the VM's option */
    bool postcopy;         /* it may receive a VM ahead of its memory */
} ConfineOptions;

typedef struct ConfinedCommand ConfinedCommand;

/** confined_command_new: before CONFINE_FILTER, it needs confinement_begin(). */
ConfinedCommand *confined_command_new(const ConfineOptions *options, ConfineAttempt attempt);
void confined_command_free(ConfinedCommand *command);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ConfinedCommand, confined_command_free)

/** confined_command_launch: opens the files and runs QEMU, as guest_launch() does. It records the
 *  limits of the confinement. */
bool confined_command_launch(ConfinedCommand *command, const char *variable, int timeout_ms,
                             bool urgent, char **output, GError **error);

/** confined_command_may_retry: whether the next attempt may follow the @failure of this one */
bool confined_command_may_retry(const ConfinedCommand *command, const GError *failure);
