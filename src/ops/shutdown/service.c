#include "ops/shutdown/service.h"
#include "ops/shutdown/local.h"
#include "ops/shutdown/tasks.h"
#include "sys/log.h"
#include "sys/record.h"
#include "sys/wait.h"
#include "task/task.h"

enum { POLL_MS = 1000 };

static int64_t last_off_s; /* when the service started */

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

/* Returns: whether to poll. Without quorum, only the other nodes' reports show a shutdown. */
static bool
tick(void)
{
    g_autoptr(ShutdownCluster) cluster = shutdown_is_requested() ? NULL : shutdown_cluster_read();
    ShutdownRequest *request = cluster != NULL ? shutdown_in_progress(cluster->view) : NULL;
    bool is_due = cluster == NULL || request != NULL
                  || (cluster->view->quorate
                      && (shutdown_record_is_open(cluster->view->record) || has_vms_to_start()));
    g_autoptr(GError) error = NULL;

    if ((request != NULL && !shutdown_request_accept(cluster->view, request, &error))
        || (is_due && !shutdown_service_launch(&error))) {
        q_warn("cannot take part in the cluster shutdown, will retry: %s", error->message);
    }
    return is_due || !cluster->view->quorate;
}

static gpointer
run_service(gpointer wakeups)
{
    for (;; g_async_queue_pop(wakeups)) {
        QWait wait = q_wait_begin(Q_WAIT_FOREVER, POLL_MS);

        while (tick() && q_wait_pause(&wait, NULL)) {
        }
    }
    return NULL;
}

static void
on_changed(CfsClient *client, JsonObject *message, gpointer wakeups)
{
    if (g_async_queue_length(wakeups) <= 0) {
        g_async_queue_push(wakeups, wakeups);
    }
}

static void
on_announced(CfsClient *client, JsonObject *ok, const GError *error, gpointer wakeups)
{
    on_changed(client, NULL, wakeups);
}

static void
on_connected(CfsClient *client, gpointer wakeups)
{
    JsonObject *arguments = q_json_with_string("key", SHUTDOWN_SERVICE_KEY);
    g_autofree char *text = g_strdup_printf("%" G_GINT64_FORMAT, last_off_s);

    json_object_set_string_member(arguments, "text", text);
    cfs_client_send(client, "status.set", arguments, on_announced, wakeups);
}

void
shutdown_service_start(const char *program)
{
    static const char *const paths[] = { SHUTDOWN_RECORD_PATH, NULL };
    GAsyncQueue *wakeups = g_async_queue_new();

    last_off_s = shutdown_last_off_s();
    cfs_client_watch(cfs_client_new_async(program, on_connected, NULL, wakeups), paths, NULL,
                     on_changed, wakeups);
    g_thread_unref(g_thread_new("shutdown", run_service, wakeups));
}
