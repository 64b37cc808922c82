#pragma once
#include <sched.h>
#include "guest/confine/restriction.h"

/* The environment, limits and priorities of a VM's processes. Nothing of them is inherited, so they
 * are the same for a start by qm, the API, HA, a backup or a migration. */

typedef struct {
    cpu_set_t cpus;
    bool has_cpus;
    const Restriction *restriction; /* (nullable): applied last */
} GuestProcessSetup;

void guest_process_setup_init(GuestProcessSetup *setup);

/** guest_process_setup_apply: a GSpawnChildSetupFunc. @data: GuestProcessSetup. Where the host
 *  forbids raising a limit or priority, the process gets as much as is allowed. */
void guest_process_setup_apply(gpointer data);

/** guest_process_environment: (transfer full). @variable: (nullable): "NAME=value" to add */
char **guest_process_environment(const char *variable);

/** guest_program_path: (transfer full) (nullable): @name, looked up in that environment's PATH */
char *guest_program_path(const char *name);
