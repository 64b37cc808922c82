#pragma once
#include "backup/vm.h"

/* A vzdump task: it waits for the node's one backup slot, backs up VMs one at a time, and sends one
 * notification. */
typedef struct {
    GuestCall guest;    /* for the cluster, and for starting a VM in stop mode */
    GHashTable *given;  /* the options, without the defaults */
    const char *stream; /* (nullable): as in BackupRequest */
    const char *job_id; /* (nullable): for the notification */
    bool may_allocate;  /* the caller has Datastore.Allocate on the storage */
    void (*print)(const char *line, gpointer data);
    /** follow_up: the options verify, sync-to and rehearse, after each backup that has succeeded.
     *  Sets the failed_step of @result. */
    bool (*follow_up)(gpointer data, const BackupRequest *request, BackupResult *result,
                      GError **error);
    gpointer data;
} BackupTask;

/** backup_task_options: the options in force on this node. @warnings: (nullable) (element-type
 *  utf8). Errors: the storage is not usable here for backups. Returns: (transfer full) */
GHashTable *backup_task_options(CfsClient *cfs, GHashTable *given, GPtrArray *warnings,
                                GError **error);

/** backup_task_run: @vmids: (element-type uint32_t). Errors: "job errors" if any backup failed */
bool backup_task_run(const BackupTask *task, GArray *vmids, GError **error);

/** backup_task_run_job: this node's part of the current run of job @task->job_id, whose options
 * take the place of @task->given. */
bool backup_task_run_job(const BackupTask *task, GError **error);

/** backup_job_ready_vm: the first pending VM after @after that this node can back up now; 0: none
 */
uint32_t backup_job_ready_vm(CfsClient *cfs, const char *job_id, uint32_t after);

/** backup_task_stop_running: cancels the task that has this node's slot, and waits for its exit. */
bool backup_task_stop_running(GError **error);
