#pragma once
#include "base/section_config.h"
#include "ops/ops.h"

/** config_backup: writes the archive of backup/config_archive.h to @path. A node whose own files
 *  cannot be fetched, and a lack of quorum, are warnings. */
bool config_backup(Ops *ops, const char *path, GError **error);

/** config_backup_write: the same without the closing message. @count: (out) (optional): of files */
bool config_backup_write(Ops *ops, const char *path, guint *count, GError **error);

/** config_backup_for_job: this node's part of backup/config_job.h, for the run at @run_s. */
bool config_backup_for_job(Ops *ops, const QSection *job, int64_t run_s, GError **error);
