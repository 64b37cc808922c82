#include "backup/core/age.h"

/* Returns: 0 if the job has not been due since @after_s, or its run may not have begun yet */
static int64_t
due_since(const BackupJobClock *clock, int64_t after_s)
{
    int64_t due_s = clock->next(after_s, clock->data);

    return due_s != 0 && due_s + BACKUP_NOTICE_S < clock->now_s ? due_s : 0;
}

bool
backup_is_overdue(const BackupVmTimes *vm, const BackupJobState *state, const BackupJobClock *clock)
{
    bool is_pending = backup_job_state_find(state, vm->vmid) != NULL;

    if (vm->last_s == 0) {
        return !is_pending && state->run_s > vm->created_s;
    }
    int64_t due_s = due_since(clock, vm->last_s);
    return due_s != 0 && (!is_pending || due_since(clock, due_s) != 0);
}
