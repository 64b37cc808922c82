#pragma once
#include "sim/fast/fast_priv.h"

/*
 * The check of docs/internals/availability.md. After a history has run for its length and its
 * faults have ended, every VM that should run must run, and all work must end. A lost node may stay
 * lost. If a VM waits, the check runs the command that the product prints for it.
 */

/** availability_check: continues the history of @faults until all is well, or is overdue */
void availability_check(Fast *fast, const GArray *faults);

/** availability_check_stop: a task of HA is about to stop @qemu */
void availability_check_stop(const Qemu *qemu);

/* reboots.c: a node goes down under a drawn shutdown policy, also in maintenance */
void begin_planned_reboot(Fast *fast, Host *host, const FaultPlan *plan);
void end_planned_reboot(Fast *fast, Host *host, const FaultPlan *plan);

/* remedy.c. Returns: false: the simulator does not know that command, or it would not be safe */
bool remedy_run(Fast *fast, const char *command);
