#pragma once
#include "runner/runner.h"

/* Removes the dirty bitmaps of storages that no longer exist, and the saved ones of VMs that have
 * left this node or were destroyed. */
extern const JobRow backup_tracking_sweep_job;
