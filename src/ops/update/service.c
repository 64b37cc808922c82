#include "ops/update/service.h"
#include "cfs/client/queries.h"
#include "ops/shutdown/local.h"
#include "ops/update/core/watch.h"
#include "ops/update/node.h"
#include "ops/update/state.h"
#include "sys/clock.h"
#include "sys/paths.h"
#include "sys/process.h"
#include "task/task.h"

enum { TICK_MS = 1000 };

QFileLock *
update_task_lock(int wait_ms, GError **error)
{
    return q_file_lock(Q_RUN_DIR "/rolling-update.lock", wait_ms, error);
}

static bool
start_task(UpdateWatch *watch, GError **error)
{
    g_autoptr(QFileLock) lock = update_task_lock(0, NULL);
    TaskSpec spec = { .type = "rollingupdate", .user = "root@pam", .method = UPDATE_NODE_METHOD };

    if (lock == NULL) {
        return true;
    }
    g_clear_pointer(&lock, q_file_unlock);
    watch->started_ms = q_clock_mono_ms();
    g_autofree char *upid = task_start(&spec, error);
    return upid != NULL;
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

static bool
tick(JobRun *run, GError **error)
{
    CfsClient *cfs = run->cfs;
    UpdateWatch *watch = run->data;
    g_autoptr(UpdateState) state = update_state_read(cfs, error);

    if (state == NULL || state->status != UPDATE_RUNNING) {
        return state != NULL;
    }
    run->again_ms = TICK_MS;
    bool is_quorate = cfs_quorate(cfs, NULL);
    g_autofree char *boot = q_boot_id();
    g_autoptr(GHashTable) online = is_quorate ? cfs_online_nodes(cfs) : NULL;
    const UpdateWatchFacts facts = {
        .node = cfs_client_node(cfs),
        .boot = boot,
        .now_ms = q_clock_mono_ms(),
        .connected_ms = run->connected_ms,
        .is_quorate = is_quorate,
        .is_online = online != NULL && g_hash_table_contains(online, update_state_node(state)),
        .shuts_down = shutdown_is_requested(),
    };
    UpdateWatchAction action = update_watch_step(watch, state, &facts);
    g_autofree char *why = action.stall;
    g_autoptr(UpdateState) failed =
        why != NULL ? update_state_change(cfs, record_stall, &(Stall){ watch, why }, NULL) : NULL;

    if (failed != NULL) {
        update_notify_failure(update_state_node(state), why);
        return true;
    }
    return !action.start_task || start_task(watch, error);
}

const JobRow update_service_job = {
    .name = "rolling-update",
    .action = "continue the rolling update",
    .run = tick,
    .deadline_ms = 2 * 60 * 1000,
    .paths = { UPDATE_STATE_PATH },
    .data_bytes = sizeof(UpdateWatch),
};
