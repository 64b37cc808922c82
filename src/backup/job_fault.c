#include "backup/job_fault.h"
#include "backup/core/selection.h"
#include "backup/options.h"
#include "base/section_fault.h"

#define RETENTION_KEYS "prune-backups maxfiles remove protected"

/* A backup with the default of such a key is better than none. The last ones are Proxmox VE's. */
#define HARMLESS_KEYS                                                                              \
    RETENTION_KEYS " bwlimit compress ionice lockwait mailnotification mailto notes-template "     \
                   "notification-mode pbs-change-detection-mode performance pigz quiet "           \
                   "repeat-missed stdexcludes stopwait tmpdir zstd "                               \
                   "exclude-path notification-policy notification-target size dow starttime"

char *
backup_job_fault(const QSection *job)
{
    g_autofree char *known = q_key_names(backup_options, "schedule node " BACKUP_CONFIG_KEYS);

    return q_section_fault(job, &(QSectionKeys){ known, "enabled", HARMLESS_KEYS });
}

int
backup_job_doubted_retention(const QSection *job)
{
    return q_section_doubted_line(job, RETENTION_KEYS);
}

GHashTable *
backup_job_run_options(const QSection *job, GError **error)
{
    g_autofree char *fault = backup_job_fault(job);

    if (fault != nullptr) {
        q_set_error(error, Q_ERROR_INVALID,
                    "backup job '%s' is inactive until /etc/pve/jobs.cfg is corrected: %s",
                    q_section_id(job), fault);
        return nullptr;
    }
    GHashTable *options = backup_job_options(job);
    if (backup_job_doubted_retention(job) != 0) {
        backup_options_set(options, "remove", "0");
    }
    return options;
}
