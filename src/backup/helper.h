#pragma once
#include "backup/log.h"
#include "base/json.h"

/*
 * Only a helper process touches the target of a backup. The worker can therefore release the VM
 * while the helper hangs in the kernel. Each step is one `quorate backup-helper`: it reads a JSON
 * request from standard input, and writes JSON lines to standard output.
 *
 * Every request has "vmid", and the target: "storage" with "storage-cfg", or "dumpdir", or
 * "stream". The steps and their other members are described in backup/helper_priv.h.
 */

enum { BACKUP_STALL_MS = 120000 };

typedef struct {
    BackupLog *log;
    int stall_ms; /* the step fails after this long without progress */
    /** poll: (nullable): called several times a second; false ends the step with @error */
    bool (*poll)(gpointer data, GError **error);
    gpointer data;
    bool *is_full; /* (out) (optional): the step has failed at a limit, or for lack of space */
} BackupWatch;

/** backup_helper_call: never waits for a helper that it has killed.
 *  Returns: (transfer full): the result of @step */
JsonObject *backup_helper_call(const char *step, JsonObject *request, const BackupWatch *watch,
                               GError **error);

int backup_helper_main(void); /* Returns: the exit status */
