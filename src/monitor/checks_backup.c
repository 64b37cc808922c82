#include "backup/ages.h"
#include "monitor/checks.h"

static char *
title_of(const BackupAge *age)
{
    g_autoptr(GDateTime) last = g_date_time_new_from_unix_local(age->last_s);
    g_autofree char *time = last != NULL ? g_date_time_format(last, "%F %R") : g_strdup("?");

    return age->last_s == 0
               ? g_strdup_printf("VM %u has no backup, although job '%s' selects it", age->vmid,
                                 age->overdue_job)
               : g_strdup_printf("VM %u was last backed up on %s, and job '%s' has been due since",
                                 age->vmid, time, age->overdue_job);
}

static void
add_overdue(NotifyFindings *findings, const char *key, const BackupAge *age)
{
    g_autofree char *vmid = g_strdup_printf("%u", age->vmid), *title = title_of(age);
    g_autofree char *end = g_strdup_printf("The backup of VM %u is no longer overdue", age->vmid);
    g_autofree char *body = g_strdup_printf("%s.\nFor the job's last result, run: "
                                            "pvesh get /cluster/backup/%s\n",
                                            title, age->overdue_job);
    NotifyEvent *event = notify_event_new("backup-age", age->node, NOTIFY_WARNING, title, body);

    notify_event_set_field(event, "vmid", vmid);
    notify_event_set_field(event, "job-id", age->overdue_job);
    notify_findings_add(findings, key, 0, 0, event, end);
}

bool
monitor_check_backups(const MonitorCluster *cluster, NotifyFindings *findings)
{
    g_autoptr(GPtrArray) ages = backup_ages(cluster->cfs, NULL);

    for (guint i = 0; ages != NULL && i < ages->len; i++) {
        const BackupAge *age = ages->pdata[i];
        g_autofree char *key = g_strdup_printf("backup/%u/", age->vmid);

        if (age->overdue_job != NULL) {
            add_overdue(findings, key, age);
        } else if (age->is_selected && age->last_s == 0) {
            notify_findings_unknown(findings, key); /* another attempt is no first backup yet */
        }
    }
    return ages != NULL;
}
