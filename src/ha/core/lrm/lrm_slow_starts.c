#include "ha/core/lrm/lrm_priv.h"

/* Starts that do not proceed: the host holds them back, or their task hangs, in a hook script for
 * example. */

enum { LISTED_MAX = 64 }; /* in lrm_status, whose size is limited */
enum { BEFORE_MIGRATION_MS = 60 * 1000 };

static bool
is_slow_start(HaEnv *env, const HaWorld *world, const Worker *worker)
{
    return worker->command == HA_STATE_STARTED && worker->job_id != 0
           && ha_elapsed_ms(worker->begun, env->now(env)) >= LRM_QUICK_JOB_MS
           && !g_hash_table_contains(world->local->running, worker->sid);
}

/* A migration waits longer, because it is live only after the start. Returns: (nullable) */
static const char *
why_abort(const Lrm *lrm, const HaWorld *world, const HaService *service, int64_t elapsed_ms)
{
    if (service != NULL && service->state == HA_STATE_MIGRATE && elapsed_ms >= BEFORE_MIGRATION_MS
        && !ha_config_needs_live_migration(ha_world_config(world, service->sid), service->node,
                                           service->target)) {
        return "aborting its start: it is to migrate";
    }
    return service == NULL                           ? "aborting its start: HA does not manage it"
           : service->state == HA_STATE_REQUEST_STOP ? "aborting its start: it is to stop"
           : service->state == HA_STATE_RELOCATE     ? "aborting its start: it is to relocate"
           : lrm_host_goes_down(lrm) ? "aborting its start: this node is shutting down"
                                     : NULL;
}

/* A6: it must not hold up a later request for its VM, or the shutdown of the host. */
void
lrm_abort_unwanted_start(const Lrm *lrm, HaEnv *env, const HaWorld *world, Worker *worker)
{
    if (worker->aborted || !is_slow_start(env, world, worker)) {
        return;
    }
    const char *why = why_abort(lrm, world, ha_status_service(lrm->view, worker->sid),
                                ha_elapsed_ms(worker->begun, env->now(env)));
    if (why == NULL) {
        return;
    }
    ha_emit(env, ha_event_new(HA_EVENT_REPORT, HA_F_SID, worker->sid, HA_F_TEXT, why, HA_F_END));
    worker->aborted = true;
    env->abort_job(env, worker->job_id);
}

/* The CRM may wait for the result of the start before it acts on a command or a maintenance.
 * Returns: how long the post-start hook may run; 0: nothing waits for it */
static int64_t
post_start_limit_ms(const Lrm *lrm, const HaService *service)
{
    if (lrm_host_goes_down(lrm)) {
        return LRM_QUICK_JOB_MS;
    }
    if (service == NULL) {
        return 0;
    }
    if (service->state == HA_STATE_REQUEST_STOP || service->state == HA_STATE_RELOCATE) {
        return LRM_QUICK_JOB_MS;
    }
    return service->state == HA_STATE_MIGRATE || service->command != NULL
                   || lrm->mode == HA_MODE_MAINTENANCE
               ? BEFORE_MIGRATION_MS
               : 0;
}

/* A6, once QEMU runs. The task is not aborted, because it may still be loading the VM's memory. It
 * need not be the job of @worker: an earlier LRM may have started it. */
void
lrm_cancel_post_start(const Lrm *lrm, HaEnv *env, const HaWorld *world, const Worker *worker)
{
    if (env->cancel_post_start == NULL
        || !g_hash_table_contains(world->local->running, worker->sid)) {
        return;
    }
    int64_t limit_ms = post_start_limit_ms(lrm, ha_status_service(lrm->view, worker->sid));
    if (limit_ms > 0 && env->cancel_post_start(env, worker->sid, limit_ms)) {
        ha_emit(env, ha_event_new(HA_EVENT_REPORT, HA_F_SID, worker->sid, HA_F_TEXT,
                                  "cancelling its post-start hook: it delays a migration or a stop",
                                  HA_F_END));
    }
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
