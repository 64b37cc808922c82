#pragma once
#include "storage/restic/backups.h"

/**
 * restic_kept_check:
 * @volumes: from restic_backups_list(), with all backups of the VMs concerned
 * @marks: (element-type StorageBackup): of some or all of them
 *
 * The guard of every retention. It compares the server's listing with what the remaining backups
 * need. For each of them that is damaged, the next older intact one changes from "remove" to
 * "keep".
 *
 * Returns: false if no intact backup of a VM would remain, or if that is unknown. None of that VM's
 * backups is then marked "remove".
 */
[[nodiscard]] bool restic_kept_check(ResticStore *store, const GPtrArray *volumes, GPtrArray *marks,
                                     GError **error);
