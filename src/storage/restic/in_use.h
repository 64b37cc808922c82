#pragma once
#include "base/error.h"

/* The backups that VMs run from (B10). guest/volume/live_restore.h writes these records. */

#define RESTIC_RESTORES_DIR "priv/live-restore" /* in /etc/pve: VMID.json */

/** restic_check_not_in_use: reads through the mount of /etc/pve.
 *  Errors: Q_ERROR_BUSY if a live restore or a rehearsal needs the backup or storage @id */
[[nodiscard]] bool restic_check_not_in_use(const char *id, GError **error);
