#pragma once
#include "backup/log.h"

/* The hook script of a backup (option `script`). docs/reference/backup.md lists its phases. */
typedef struct {
    const char *script;  /* NULL: there is none */
    const char *program; /* what runs for it: see hook_script_path() */
    BackupLog *log;
    const char *storage, *directory; /* (nullable): STOREID, DUMPDIR */

    /* For the phases of one VM; @vmid is 0 in the others. */
    uint32_t vmid;
    const char *mode;
    const char *name, *archive, *log_file; /* (nullable): HOSTNAME, TARGET, LOGFILE */

    /** poll: (nullable): called while the script runs; false kills it and fails with @error */
    bool (*poll)(gpointer data, GError **error);
    gpointer data;
} BackupHook;

/** backup_hook_run: logs the script's output. Errors: Q_ERROR_IO, or that of @hook->poll */
bool backup_hook_run(const BackupHook *hook, const char *phase, GError **error);

/** backup_hook_notify: for a phase that reports a result: it is not cancelled, and its failure is
 *  only a warning. */
void backup_hook_notify(const BackupHook *hook, const char *phase);
