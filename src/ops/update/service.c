#include "ops/update/service.h"
#include "cfs/client/queries.h"
#include "ops/shutdown/local.h"
#include "ops/update/core/watch.h"
#include "ops/update/node.h"
#include "ops/update/state.h"
#include "sys/clock.h"
#include "sys/log.h"
#include "sys/paths.h"
#include "sys/process.h"
#include "task/task.h"

enum { TICK_MS = 1000 };

typedef struct {
    const char *program;
    GAsyncQueue *wakeups;
    UpdateWatch watch;
    int connected_s; /* atomic: when this process last connected to cfsd */
} Service;

QFileLock *
update_task_lock(int wait_ms, GError **error)
{
    return q_file_lock(Q_RUN_DIR "/rolling-update.lock", wait_ms, error);
}

static void
start_task(Service *service)
{
    g_autoptr(QFileLock) lock = update_task_lock(0, NULL);
    TaskSpec spec = { .type = "rollingupdate", .user = "root@pam", .method = UPDATE_NODE_METHOD };
    g_autoptr(GError) error = NULL;

    if (lock == NULL) {
        return;
    }
    g_clear_pointer(&lock, q_file_unlock);
    service->watch.started_ms = q_clock_mono_ms();
    g_autofree char *upid = task_start(&spec, &error);
    if (upid == NULL) {
        q_warn("cannot start the task of the rolling update, will retry: %s", error->message);
    }
}

typedef struct {
    const UpdateWatch *watch;
    const char *why;
} Stall;

static bool
record_stall(UpdateState *state, int64_t now_s, gconstpointer data, GError **error)
{
    const Stall *stall = data;

    return update_watch_fail(stall->watch, stall->why, state, now_s, error);
}

/* Returns: whether an update may be running */
static bool
tick(Service *service)
{
    g_autoptr(CfsClient) cfs = cfs_client_connect(service->program, NULL);
    g_autoptr(UpdateState) state = cfs != NULL ? update_state_read(cfs, NULL) : NULL;

    if (state == NULL || state->status != UPDATE_RUNNING) {
        return false; /* a new connection wakes us */
    }
    bool is_quorate = cfs_quorate(cfs, NULL);
    g_autofree char *boot = q_boot_id();
    g_autoptr(GHashTable) online = is_quorate ? cfs_online_nodes(cfs) : NULL;
    const UpdateWatchFacts facts = {
        .node = cfs_client_node(cfs),
        .boot = boot,
        .now_ms = q_clock_mono_ms(),
        .connected_ms = (int64_t)g_atomic_int_get(&service->connected_s) * 1000,
        .is_quorate = is_quorate,
        .is_online = online != NULL && g_hash_table_contains(online, update_state_node(state)),
        .shuts_down = shutdown_is_requested(),
    };
    UpdateWatchAction action = update_watch_step(&service->watch, state, &facts);
    g_autofree char *why = action.stall;
    g_autoptr(UpdateState) failed =
        why != NULL ? update_state_change(cfs, record_stall, &(Stall){ &service->watch, why }, NULL)
                    : NULL;

    if (failed != NULL) {
        update_notify_failure(update_state_node(state), why);
    } else if (action.start_task) {
        start_task(service);
    }
    return true;
}

static gpointer
run_service(gpointer data)
{
    Service *service = data;

    for (;;) {
        g_async_queue_pop(service->wakeups);
        while (tick(service)) {
            g_async_queue_timeout_pop(service->wakeups, TICK_MS * G_TIME_SPAN_MILLISECOND);
        }
    }
    return NULL;
}

static void
on_connected(CfsClient *client, gpointer data)
{
    Service *service = data;

    g_atomic_int_set(&service->connected_s, (int)(q_clock_mono_ms() / 1000));
    g_async_queue_push(service->wakeups, service);
}

static void
on_changed(CfsClient *client, JsonObject *message, gpointer data)
{
    Service *service = data;

    g_async_queue_push(service->wakeups, service);
}

void
update_service_start(const char *program)
{
    static const char *const paths[] = { UPDATE_STATE_PATH, NULL };
    Service *service = g_new0(Service, 1);

    service->program = program;
    service->wakeups = g_async_queue_new();
    cfs_client_watch(cfs_client_new_async(program, on_connected, NULL, service), paths, NULL,
                     on_changed, service);
    g_thread_unref(g_thread_new("rolling-update", run_service, service));
}
