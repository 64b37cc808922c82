#pragma once
#include "guest/config/call.h"

/* The task that continues an interrupted live restore, or removes what a rehearsal has left. The
 * node starts it whenever a VM has overlays and no task works on them. */

#define RESTORE_TASK_METHOD "qmrestore_continue"

bool restore_tasks_are_due(void); /* cheap */
void restore_tasks_start(CfsClient *cfs);

void restore_task_reset_backoff(uint32_t vmid);

/** restore_task_remount: before a task resumes a VM: waits until the backup below its overlays is
 *  mounted again. Does nothing for an ordinary VM, and in a daemon. */
bool restore_task_remount(const GuestCall *call, GError **error);
