#include "ops/update/service.h"
#include <string.h>
#include "cfs/client/queries.h"
#include "ops/shutdown/local.h"
#include "ops/update/node.h"
#include "ops/update/state.h"
#include "sys/clock.h"
#include "sys/log.h"
#include "sys/paths.h"
#include "sys/process.h"
#include "task/task.h"

enum {
    TICK_MS = 1000,
    RESTART_MS = 10000,      /* between two tasks, unless the first one changed the state */
    LOST_MAX_MS = 300000,    /* the current node is offline, or does not begin */
    REBOOT_MAX_MS = 1800000, /* the same during its reboot */
};

/* What a tick compares with the previous one. */
typedef struct {
    const char *program;
    GAsyncQueue *wakeups;
    char *seen;         /* the state's text */
    int64_t changed_ms; /* since when it has been so, with quorum */
    int64_t online_ms;  /* when the current node was last online */
    int64_t started_ms; /* the last task for this state; 0: none */
    int connected_s;    /* atomic: when this process last connected to cfsd */
} Service;

bool
update_is_due(JsonObject *state, const char *node, const char *boot)
{
    bool is_going_down = update_step_is(state, UPDATE_STEP_REBOOT)
                         && strcmp(q_json_string(state, "boot", ""), boot) == 0;

    return update_state_is(state, "running") && strcmp(update_state_node(state), node) == 0
           && !is_going_down && !shutdown_is_requested();
}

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

    if (lock == NULL
        || (service->started_ms != 0 && q_clock_mono_ms() - service->started_ms < RESTART_MS)) {
        return;
    }
    g_clear_pointer(&lock, q_file_unlock);
    service->started_ms = q_clock_mono_ms();
    g_autofree char *upid = task_start(&spec, &error);
    if (upid == NULL) {
        q_warn("cannot start the task of the rolling update, will retry: %s", error->message);
    }
}

/* Returns: (transfer full) (nullable): why the update cannot go on */
static char *
find_stall(const Service *service, JsonObject *state)
{
    const char *node = update_state_node(state);
    int64_t unchanged_ms = q_clock_mono_ms() - service->changed_ms;

    if (update_step_is(state, UPDATE_STEP_REBOOT)) {
        return unchanged_ms > REBOOT_MAX_MS ? g_strdup_printf(
                   "%s has not finished its reboot within %d minutes", node, REBOOT_MAX_MS / 60000)
                                            : NULL;
    }
    if (q_clock_mono_ms() - service->online_ms > LOST_MAX_MS) {
        return g_strdup_printf("%s is offline", node);
    }
    return update_step_is(state, UPDATE_STEP_WAIT) && unchanged_ms > LOST_MAX_MS
               ? g_strdup_printf("%s does not go on: check quorate-schedd there", node)
               : NULL;
}

typedef struct {
    const char *seen, *why;
} Stall;

static bool
record_stall(JsonObject *state, gconstpointer data, GError **error)
{
    const Stall *stall = data;
    g_autofree char *text = q_json_object_text(state, Q_JSON_COMPACT);

    if (strcmp(text, stall->seen) != 0) {
        return q_set_error(error, Q_ERROR_INVALID, "the update has gone on");
    }
    update_state_end(state, "failed", stall->why);
    return true;
}

/* A turn does not begin before this process has published the node's conditions, which would
 * otherwise count as caused by the update. */
static bool
is_too_early(Service *service, JsonObject *state)
{
    int64_t connected_ms = (int64_t)g_atomic_int_get(&service->connected_s) * 1000;

    return !json_object_has_member(update_state_current(state), "faults")
           && q_clock_mono_ms() - connected_ms < UPDATE_SETTLE_MS;
}

/* Returns: whether an update may be running */
static bool
tick(Service *service)
{
    g_autoptr(CfsClient) cfs = cfs_client_connect(service->program, NULL);
    g_autoptr(JsonObject) state = cfs != NULL ? update_state_read(cfs, NULL) : NULL;

    if (state == NULL || !update_state_is(state, "running")) {
        return false; /* a new connection wakes us */
    }
    if (!cfs_quorate(cfs, NULL)) {
        g_clear_pointer(&service->seen, g_free);
        return true;
    }
    g_autofree char *text = q_json_object_text(state, Q_JSON_COMPACT);
    g_autofree char *boot = q_boot_id();
    g_autoptr(GHashTable) online = cfs_online_nodes(cfs);

    if (g_strcmp0(text, service->seen) != 0) {
        g_free(service->seen);
        service->seen = g_steal_pointer(&text);
        service->changed_ms = service->online_ms = q_clock_mono_ms();
        service->started_ms = 0;
    }
    if (g_hash_table_contains(online, update_state_node(state))) {
        service->online_ms = q_clock_mono_ms();
    }
    g_autofree char *why = find_stall(service, state);
    if (why != NULL
        && update_state_change(cfs, record_stall, &(Stall){ service->seen, why }, NULL)) {
        update_notify_failure(update_state_node(state), why);
    } else if (update_is_due(state, cfs_client_node(cfs), boot) && !is_too_early(service, state)) {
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
