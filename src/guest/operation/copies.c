#include "guest/operation/copies.h"
#include <signal.h>

static const struct {
    OperationKind kind;
    unsigned effects;
} copies[] = {
    { OPERATION_CLONE_STOPPED, COPY_BLOCKS_START | COPY_BLOCKS_REBOOT | COPY_BLOCKS_MIGRATION },
    { OPERATION_CLONE_RUNNING, COPY_BLOCKS_MIGRATION },
    { OPERATION_DISK_IMPORT, COPY_BLOCKS_START | COPY_BLOCKS_REBOOT | COPY_BLOCKS_MIGRATION },
    { OPERATION_DISK_MOVE, COPY_BLOCKS_START | COPY_BLOCKS_MIGRATION },
    { OPERATION_RESTORE, COPY_BLOCKS_START },
};

static const char *
find_worker(uint32_t vmid, CopyBlocks effect, pid_t *worker)
{
    for (size_t i = 0; i < G_N_ELEMENTS(copies); i++) {
        if ((copies[i].effects & effect) != 0
            && (*worker = operation_worker(vmid, copies[i].kind)) != 0) {
            return operation_row(copies[i].kind)->description;
        }
    }
    return NULL;
}

const char *
copies_find(uint32_t vmid, CopyBlocks effect)
{
    pid_t worker = 0;

    return find_worker(vmid, effect, &worker);
}

const char *
copies_cancel(uint32_t vmid, CopyBlocks effect)
{
    pid_t worker = 0;
    const char *description = find_worker(vmid, effect, &worker);

    if (description != NULL) {
        kill(worker, SIGTERM);
    }
    return description;
}
