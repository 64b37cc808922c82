#include "ha/core/lrm/lrm_priv.h"

/* Starts that do not proceed: the host holds them back, or their task hangs, in a hook script for
 * example. */

enum { LISTED_MAX = 64 }; /* in lrm_status, whose size is limited */

static bool
is_slow_start(HaEnv *env, const HaWorld *world, const Worker *worker)
{
    return worker->command == HA_STATE_STARTED && worker->job_id != 0
           && ha_elapsed_ms(worker->begun, env->now(env)) >= LRM_QUICK_JOB_MS
           && !g_hash_table_contains(world->local->running, worker->sid);
}

/* A6: it must not hold up the stop of its VM, or the shutdown of the host. */
void
lrm_abort_unwanted_start(const Lrm *lrm, HaEnv *env, const HaWorld *world, Worker *worker)
{
    if (worker->aborted || !is_slow_start(env, world, worker)) {
        return;
    }
    const HaService *service = ha_status_service(lrm->view, worker->sid);
    bool is_to_stop = service != NULL && service->state == HA_STATE_REQUEST_STOP;
    if (!is_to_stop && !lrm_host_goes_down(lrm)) {
        return;
    }
    ha_emit(env, ha_event_new(HA_EVENT_REPORT, HA_F_SID, worker->sid, HA_F_TEXT,
                              is_to_stop ? "aborting its start: it is to stop"
                                         : "aborting its start: this node is shutting down",
                              HA_F_END));
    worker->aborted = true;
    env->abort_job(env, worker->job_id);
}

void
lrm_list_slow_starts(const Lrm *lrm, HaEnv *env, const HaWorld *world, GHashTable **waits)
{
    int listed = 0;

    for (guint i = 0; i < lrm->workers->len && listed < LISTED_MAX; i++) {
        const Worker *worker = lrm->workers->pdata[i];
        bool is_held = worker->command == HA_STATE_STARTED && worker->held;

        if (is_held || is_slow_start(env, world, worker)) {
            ha_lrm_waits_add(waits, worker->sid,
                             &(HaLrmWait){ .kind = is_held ? HA_LRM_WAIT_TURN : HA_LRM_WAIT_TASK });
            listed++;
        }
    }
}
