#include "ops/shutdown/service.h"
#include "ops/shutdown/local.h"
#include "ops/shutdown/tasks.h"
#include "sys/record.h"
#include "task/task.h"

enum { POLL_MS = 1000 };

bool
shutdown_service_launch(GError **error)
{
    QFileLock *lock = shutdown_task_lock(0, NULL);
    bool goes_down = shutdown_is_requested();
    bool is_free = lock != NULL;
    TaskSpec spec = { .type = goes_down ? "clustershutdown" : "clusterstartup",
                      .user = "root@pam",
                      .method = goes_down ? SHUTDOWN_STOP_METHOD : SHUTDOWN_START_METHOD };

    q_file_unlock(lock);
    if (!is_free || g_file_test(SHUTDOWN_OFF_FILE, G_FILE_TEST_EXISTS)) {
        return true;
    }
    g_autofree char *upid = task_start(&spec, error);
    return upid != NULL;
}

static bool
has_vms_to_start(void)
{
    g_autoptr(ShutdownReport) report = shutdown_report_read();

    if (shutdown_phase_is(report, SHUTDOWN_DONE)) {
        /* Its task may have been killed before it removed the list. */
        Q_BEST_EFFORT(q_record_remove(Q_RECORD_SHUTDOWN, SHUTDOWN_VMS_FILE, NULL));
        return false;
    }
    return report != NULL || guest_cluster_shutdown_is_pending();
}

/* The time is read once: the node's own shutdown changes it. */
static bool
announce(JobRun *run, GError **error)
{
    char **last_off_s = run->data;

    if (*last_off_s == NULL) {
        *last_off_s = g_strdup_printf("%" G_GINT64_FORMAT, shutdown_last_off_s());
    }
    return run->cfs == NULL || !run->is_resumed
           || cfs_status_set(run->cfs, SHUTDOWN_SERVICE_KEY, *last_off_s, error);
}

static bool
tick(JobRun *run, GError **error)
{
    bool is_announced = announce(run, NULL);
    g_autoptr(ShutdownCluster) cluster = shutdown_is_requested() ? NULL : shutdown_cluster_read();
    ShutdownRequest *request = cluster != NULL ? shutdown_in_progress(cluster->view) : NULL;
    bool is_due = cluster == NULL || request != NULL
                  || (cluster->view->quorate
                      && (shutdown_record_is_open(cluster->view->record) || has_vms_to_start()));

    /* Without quorum, only the other nodes' reports show a shutdown. */
    run->again_ms = is_due || !cluster->view->quorate ? POLL_MS : 0;
    return (request == NULL || shutdown_request_accept(cluster->view, request, error))
           && (!is_due || shutdown_service_launch(error)) && (is_announced || announce(run, error));
}

const JobRow shutdown_service_job = {
    .name = "shutdown",
    .action = "take part in the cluster shutdown",
    .run = tick,
    .needs = JOB_NEEDS_NOTHING,
    .deadline_ms = 2 * 60 * 1000,
    .paths = { SHUTDOWN_RECORD_PATH },
    .data_bytes = sizeof(char *),
};
