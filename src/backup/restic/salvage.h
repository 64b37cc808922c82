#pragma once
#include "backup/restic/task_log.h"
#include "storage/restic/catalog.h"

/**
 * restic_salvage:
 * @cluster: this cluster's ID; the backups of another one are kept
 *
 * Removes the recorded damage from a repository: first its corrupt packs, then the marked backups
 * that lack data. A verification has to follow, because only that clears the record.
 */
[[nodiscard]] bool restic_salvage(ResticStore *store, const ResticEntry *entry, const char *cluster,
                                  const ResticTaskLog *log, GError **error);

/** restic_salvage_command: (transfer full): with which an administrator runs it */
char *restic_salvage_command(const char *storage, uint32_t vmid);

/** restic_incomplete_text: (transfer full): a statement that names the backups of @period */
char *restic_incomplete_text(const char *storage, uint32_t vmid, ResticPeriod period);
