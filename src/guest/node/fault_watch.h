#pragma once
#include "runner/runner.h"
#include "storage/core/disk_fault.h"

/*
 * The node's watcher of disk faults (guest/fault/table.c). It polls the rows, pauses a VM that must
 * not run, and resumes it when the fault has ended. Nothing of it waits in the main loop.
 */
typedef struct FaultWatch FaultWatch;

/** fault_watch_new: one for each process. @changed: the result of fault_watch_faults() has */
FaultWatch *fault_watch_new(Runner *runner, const char *program, void (*changed)(gpointer data),
                            gpointer data);
void fault_watch_free(FaultWatch *watch);

/** fault_watch_suspect: examines the VM now, and then each second for a while if it seems sound. */
void fault_watch_suspect(FaultWatch *watch, uint32_t vmid);

const GPtrArray *fault_watch_faults(const FaultWatch *watch); /* (element-type DiskFault) */
