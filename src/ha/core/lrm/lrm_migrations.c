#include "ha/core/lrm/lrm_priv.h"
#include "ha/core/model/shutdown_mode.h"

/* Migrations and relocations that are interrupted by a shutdown, a crash of the LRM or of the VM.
 */

static bool
is_move(const Worker *worker)
{
    return worker->command == HA_STATE_MIGRATE || worker->command == HA_STATE_RELOCATE;
}

bool
lrm_is_migrating(const Lrm *lrm)
{
    for (guint i = 0; i < lrm->workers->len; i++) {
        const Worker *worker = lrm->workers->pdata[i];
        if (worker->job_id != 0 && is_move(worker))
            return true;
    }
    return false;
}

bool
lrm_adopt_migration(Lrm *lrm, HaEnv *env, Worker *worker)
{
    if (!is_move(worker) || !env->adopt_move(env, worker->sid, lrm->jobs + 1))
        return false;
    worker->job_id = ++lrm->jobs;
    worker->queue = LRM_QUEUE_SLOW;
    worker->begun = env->now(env);
    worker->adopted = true;
    lrm->under_way[worker->queue]++;
    return true;
}

/* A1: the VM would be down for as long as its disks are copied. */
bool
lrm_starts_instead(const Lrm *lrm, HaEnv *env, const HaWorld *world, const Worker *worker,
                   const HaConfig *config)
{
    const HaService *service = ha_status_service(lrm->view, worker->sid);

    if (worker->command != HA_STATE_MIGRATE || service == NULL || !service->was_running
        || g_hash_table_contains(world->local->running, worker->sid) || config->copies == NULL
        || config->state != HA_REQUEST_STARTED || config->disks.fault != NULL
        || !ha_config_fits(config, env->node) || ha_config_lacks(config, env->node) != NULL)
        return false;
    /* It was down before the migration was ordered. Its restart may hang, and the copy is short. */
    if (g_hash_table_contains(lrm->known_down, worker->sid)
        && ha_copies_allow(config->copies, env->node, worker->target))
        return false;
    ha_emit(env, ha_event_new(HA_EVENT_REPORT, HA_F_SID, worker->sid, HA_F_TEXT,
                              "cancelling its migration: it has stopped, and would be down while "
                              "its disks are copied",
                              HA_F_END));
    return true;
}

/* The command stays pending while the VM moves. The requested state would not do: it is also
 * "stopped" when a stopped VM is migrated on purpose. */
bool
lrm_stop_cancels_copy(const Lrm *lrm, const HaWorld *world, const Worker *worker)
{
    const HaService *service = ha_status_service(lrm->view, worker->sid);
    const HaConfig *config = ha_world_config(world, worker->sid);

    return service != NULL && g_strcmp0(service->command, "stop") == 0 && config != NULL
           && config->copies != NULL && !g_hash_table_contains(world->local->running, worker->sid);
}

/* ------------------------------------------------------------------ a host goes down or fails */

/*
 * HA recovers a host's VMs only after it has left, so they keep running while a migration delays
 * that (A1). The delay is short, because the host may be running on a battery (A6).
 */

static bool
migrations_are_late(const Lrm *lrm, HaEnv *env)
{
    return ha_elapsed_ms(lrm->told_to_leave, env->now(env)) >= HA_SHUTDOWN_MIGRATION_S * 1000;
}

bool
lrm_migration_delays_shutdown(const Lrm *lrm, const Worker *worker)
{
    return lrm_host_goes_down(lrm) && lrm->mode != HA_MODE_MAINTENANCE && is_move(worker);
}

bool
lrm_migration_is_late(const Lrm *lrm, HaEnv *env, const Worker *worker)
{
    return lrm_migration_delays_shutdown(lrm, worker) && migrations_are_late(lrm, env);
}

/* A migration that has been committed is left to finish. So is the stop at the start of a
 * relocation, with its timeout and its hook script: the lock shows that the disks are being copied.
 */
static bool
can_cancel(HaEnv *env, const HaWorld *world, const Worker *worker)
{
    const HaConfig *config = world->error == NULL ? ha_world_config(world, worker->sid) : NULL;

    return config != NULL && g_strcmp0(config->node, env->node) == 0
           && (worker->command == HA_STATE_MIGRATE || worker->cancellations > 0
               || g_strcmp0(config->lock, "migrate") == 0);
}

/* Returns: (nullable) */
static const char *
why_cancel(const Lrm *lrm, HaEnv *env, const HaWorld *world, const Worker *worker)
{
    const HaNode *target = worker->target != NULL ? ha_world_node(world, worker->target) : NULL;

    if (lrm_migration_is_late(lrm, env, worker))
        return "cancelling its migration: this node is shutting down";
    if (lrm_stop_cancels_copy(lrm, world, worker))
        return "cancelling its offline migration: it is to stop";
    if (target == NULL)
        return NULL;
    if (ha_world_host_goes_down(world, target->name))
        return "cancelling its migration: the target is shutting down";
    /* A1: the VM would be down until the copy's connection times out. */
    if (world->quorate && !target->online && !target->restarting
        && !g_hash_table_contains(world->local->running, worker->sid))
        return "cancelling its migration: the target is offline";
    return NULL;
}

void
lrm_cancel_migration(const Lrm *lrm, HaEnv *env, const HaWorld *world, Worker *worker)
{
    enum {
        LAUNCH_MS = 2000, /* until the job has a task to cancel */
        REPEAT_MS = 3000, /* until a commit that was already on its way is seen */
    };

    if (!is_move(worker) || worker->cancellations == 2 || !can_cancel(env, world, worker))
        return;
    if (worker->cancellations > 0) {
        if (ha_elapsed_ms(worker->cancelled, env->now(env)) < REPEAT_MS)
            return;
    } else {
        const char *why = why_cancel(lrm, env, world, worker);

        if (why == NULL || ha_elapsed_ms(worker->begun, env->now(env)) < LAUNCH_MS)
            return;
        ha_emit(env,
                ha_event_new(HA_EVENT_REPORT, HA_F_SID, worker->sid, HA_F_TEXT, why, HA_F_END));
    }
    worker->cancellations++;
    worker->cancelled = env->now(env);
    env->abort_job(env, worker->job_id);
}

bool
lrm_stop_awaits_migration(Lrm *lrm, HaEnv *env, const Worker *worker)
{
    if (worker->uid != NULL || worker->reset || !lrm_is_migrating(lrm)
        || migrations_are_late(lrm, env))
        return false;
    if (!lrm->delays_stops) {
        g_autofree char *text = g_strdup_printf(
            "the shutdown waits up to %d s for a migration: the other VMs keep running meanwhile",
            HA_SHUTDOWN_MIGRATION_S);

        ha_emit(env, ha_event_new(HA_EVENT_REPORT, HA_F_TEXT, text, HA_F_END));
    }
    lrm->delays_stops = true;
    return true;
}
