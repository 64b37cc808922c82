#include "ha/core/lrm/lrm_priv.h"
#include <string.h>

/* What is done with services (docs/internals/ha.md). */

void
worker_free(gpointer data)
{
    Worker *worker = data;

    g_free(worker->sid);
    g_free(worker->uid);
    g_free(worker->target);
    g_free(worker->options);
    g_free(worker->behind);
    g_free(worker);
}

Worker *
lrm_find_worker(Lrm *lrm, const char *sid)
{
    for (guint i = 0; i < lrm->workers->len; i++) {
        Worker *worker = lrm->workers->pdata[i];
        if (g_str_equal(worker->sid, sid))
            return worker;
    }
    return NULL;
}

Worker *
lrm_queue(Lrm *lrm, const HaService *service, const char *uid, HaState command)
{
    Worker *worker = lrm_find_worker(lrm, service->sid);

    if (worker != NULL && worker->job_id != 0)
        return NULL;
    if (worker == NULL) {
        worker = g_new0(Worker, 1);
        worker->sid = g_strdup(service->sid);
        g_ptr_array_add(lrm->workers, worker);
    }
    g_free(worker->uid);
    g_free(worker->target);
    g_free(worker->options);
    worker->uid = g_strdup(uid);
    worker->target = g_strdup(service->target);
    worker->options = g_strdup(service->options);
    worker->command = command;
    worker->timeout_s = service->timeout_s;
    worker->reset = worker->give_up = false;
    return worker;
}

static bool
runs_here(const HaWorld *world, const char *sid)
{
    return g_hash_table_contains(world->local->running, sid);
}

/* The master has its answer already; still, a stopped service is looked at again each time, and a
 * started one when its process is gone and nobody but us looks after it. */
static bool
is_answered(Lrm *lrm, HaEnv *env, const HaWorld *world, const HaService *service)
{
    HaResult *result = g_hash_table_lookup(lrm->status->results, service->uid);

    if (result == NULL)
        return false;
    if (service->state == HA_STATE_STOPPED)
        return !runs_here(world, service->sid);
    if (service->state != HA_STATE_STARTED || result->rc != HA_RC_OK
        || runs_here(world, service->sid))
        return true;
    if (lrm_find_worker(lrm, service->sid) == NULL)
        lrm_note_end(lrm, env, world, result);
    return false;
}

void
lrm_queue_services(Lrm *lrm, HaEnv *env, const HaWorld *world)
{
    g_autoptr(GHashTable) own = g_hash_table_new(g_str_hash, g_str_equal);
    GHashTableIter iter;
    gpointer sid, value;

    g_hash_table_iter_init(&iter, lrm->view->services); /* sorted below */
    while (g_hash_table_iter_next(&iter, &sid, &value)) {
        const HaService *service = value;
        if (g_strcmp0(service->node, env->node) == 0 && service->uid != NULL
            && !(service->state == HA_STATE_STOPPED && is_answered(lrm, env, world, service)))
            g_hash_table_insert(own, sid, value);
    }
    g_autofree const HaService **services = q_sorted_values(own);
    for (guint i = 0; services[i] != NULL; i++) {
        const HaService *service = services[i];
        if (service->state == HA_STATE_RECOVERY || service->state == HA_STATE_FREEZE
            || service->state == HA_STATE_REQUEST_START
            || (lrm->shutdown_requested && lrm->mode == HA_MODE_RESTART
                && service->state == HA_STATE_STARTED)
            || lrm_stays_off(env, world, service) || is_answered(lrm, env, world, service))
            continue;
        lrm_queue(lrm, service, service->uid, service->state);
    }
}

static void
queue_stop(Lrm *lrm, HaService *service)
{
    service->timeout_s = -1;
    lrm_queue(lrm, service, NULL, HA_STATE_REQUEST_STOP);
}

void
lrm_queue_stops(Lrm *lrm, HaEnv *env)
{
    if (lrm->view == NULL)
        return;
    g_autoptr(GPtrArray) sids = q_sorted_keys(lrm->view->services);
    for (guint i = 0; i < sids->len; i++) {
        HaService *service = ha_status_service(lrm->view, sids->pdata[i]);
        if (g_strcmp0(service->node, env->node) == 0)
            queue_stop(lrm, service);
    }
}

/* ------------------------------------------------------------------ the end of a worker */

/* Results of things that the master no longer asks about. */
static void
drop_old_results(Lrm *lrm)
{
    g_autoptr(GHashTable) wanted = g_hash_table_new(g_str_hash, g_str_equal);
    g_autoptr(GPtrArray) uids = q_sorted_keys(lrm->status->results);
    GHashTableIter iter;
    gpointer service;

    g_hash_table_iter_init(&iter, lrm->view->services); /* into a set: in any order */
    while (g_hash_table_iter_next(&iter, NULL, &service)) {
        if (((HaService *)service)->uid != NULL)
            g_hash_table_add(wanted, ((HaService *)service)->uid);
    }
    for (guint i = 0; i < uids->len; i++) {
        if (!g_hash_table_contains(wanted, uids->pdata[i]))
            g_hash_table_remove(lrm->status->results, uids->pdata[i]);
    }
}

/* lrm_queue_stops() skips a VM that has a job, and this job has left the VM here. */
static bool
misses_shutdown(const Lrm *lrm, const Worker *worker, int rc)
{
    if (rc != HA_RC_OK)
        return lrm_migration_delays_shutdown(lrm, worker);
    return worker->command == HA_STATE_STARTED && worker->job_id != 0 && lrm_host_goes_down(lrm)
           && lrm->mode != HA_MODE_MAINTENANCE;
}

/* Returns: true: it has a result, so drop_old_results() is due. That visits every service. */
static bool
finish(Lrm *lrm, HaEnv *env, const HaWorld *world, Worker *worker, int rc, const char *why)
{
    bool has_result = false;

    if (worker->reset) {
        lrm_reset_done(lrm, world, worker);
    } else if (worker->uid == NULL) {
        /* Of one that is not here nothing has to be ended by a reset. */
        lrm->stop_failed = lrm->stop_failed
                           || (rc != HA_RC_OK
                               && (runs_here(world, worker->sid)
                                   || g_hash_table_contains(world->local->gates, worker->sid)));
    } else {
        g_autofree char *reason = g_strdup(why);
        bool again = false;
        if (worker->command == HA_STATE_STARTED && rc == HA_RC_OK) {
            g_hash_table_remove(lrm->attempts, worker->sid);
            g_hash_table_remove(lrm->failed_turns, worker->sid);
            g_hash_table_remove(lrm->known_down, worker->sid);
        } else if (worker->command == HA_STATE_STARTED && rc == HA_RC_ERROR) {
            again = lrm_start_failed(lrm, env, world, worker, &reason);
        } else if (worker->command == HA_STATE_REQUEST_STOP && rc != HA_RC_OK) {
            g_hash_table_add(lrm->failed_stops, g_strdup(worker->sid));
        } else if (worker->command == HA_STATE_REQUEST_STOP) {
            g_hash_table_remove(lrm->failed_stops, worker->sid);
        }
        if (!again) {
            ha_lrm_status_set(lrm->status, worker->uid, worker->sid, worker->command, rc, reason);
            has_result = lrm->dirty = true;
        }
    }
    HaService *stays =
        misses_shutdown(lrm, worker, rc) ? ha_status_service(lrm->view, worker->sid) : NULL;
    g_ptr_array_remove(lrm->workers, worker);
    if (stays != NULL)
        queue_stop(lrm, stays);
    return has_result;
}

/* What the outcome of a job means for its command. Returns: the result code */
static int
job_result(HaEnv *env, const Worker *worker, int rc)
{
    bool ok = rc == HA_RC_OK;

    switch (worker->command) {
    case HA_STATE_STARTED:
        ha_emit(env, ha_event_new(ok ? HA_EVENT_SERVICE_STARTED : HA_EVENT_START_FAILED, HA_F_SID,
                                  worker->sid, HA_F_END));
        break;
    case HA_STATE_REQUEST_STOP:
    case HA_STATE_STOPPED: {
        HaEvent *event = ha_event_new(ok ? HA_EVENT_SERVICE_STOPPED : HA_EVENT_STOP_FAILED,
                                      HA_F_SID, worker->sid, HA_F_END);
        ha_event_set_level(event, HA_INFO);
        ha_emit(env, event);
        break;
    }
    default:
        if (!ok)
            ha_emit(env, ha_event_new(HA_EVENT_MOVE_FAILED, HA_F_SID, worker->sid, HA_F_END));
    }
    return ok ? HA_RC_OK : HA_RC_ERROR;
}

/* ------------------------------------------------------------------ one command */

enum { BEGUN = -2, NOT_YET = -3 }; /* beside result codes */

/* A5. A start or a kill takes seconds, and so does handing over a stopped VM on shared storage. A
 * VM that leaves a lost storage is as good as down. */
static LrmQueue
queue_of(const Lrm *lrm, HaEnv *env, const HaWorld *world, const Worker *worker)
{
    const HaService *service = ha_status_service(lrm->view, worker->sid);
    const HaConfig *config = ha_world_config(world, worker->sid);

    if (service == NULL || config == NULL || worker->uid == NULL)
        return LRM_QUEUE_SLOW;
    if (worker->command == HA_STATE_STARTED)
        return service->awaited || g_hash_table_contains(lrm->status->results, worker->uid)
                   ? LRM_QUEUE_RECOVERY
                   : LRM_QUEUE_START;
    bool is_quick = worker->target != NULL
                        ? config->copies == NULL && !runs_here(world, worker->sid)
                        : worker->timeout_s == 0;
    return is_quick || ha_config_leaves(config, env->node) ? LRM_QUEUE_RELEASE : LRM_QUEUE_SLOW;
}

static bool
has_slot(const Lrm *lrm, const HaWorld *world, const Worker *worker)
{
    int most = world->datacenter != NULL ? world->datacenter->max_workers : 4;

    return most <= 0 || lrm->under_way[worker->queue] < most;
}

static int
submit(Lrm *lrm, HaEnv *env, Worker *worker, HaJobKind kind)
{
    HaJob job = {
        .id = ++lrm->jobs,
        .kind = kind,
        .sid = worker->sid,
        .target = worker->target,
        .options = worker->options,
        .timeout_s = worker->timeout_s,
        .live = worker->command == HA_STATE_MIGRATE,
        .with_host = worker->uid == NULL,
        .generation = lrm->lease.generation,
    };
    int rc = HA_RC_ERROR;

    HaOutcome outcome = env->submit(env, &job, &rc);
    worker->held = outcome == HA_REFUSED;
    switch (outcome) {
    case HA_DONE:
        return job_result(env, worker, rc);
    case HA_PENDING:
        worker->job_id = job.id;
        worker->begun = env->now(env);
        lrm->under_way[worker->queue]++;
        return BEGUN;
    default:
        return NOT_YET;
    }
}

/* The CRM starts the VM on another node if it can. Otherwise a start here is better than none. */
static bool
waits_for_other_node(HaEnv *env, const HaWorld *world, const Worker *worker)
{
    enum { WAIT_MS = 15000 };

    return ha_world_cannot_write(world, env->node) && ha_world_has_other_writable(world, env->node)
           && (int64_t)worker->waited * env->timing->round_ms < WAIT_MS;
}

static int
execute_start(Lrm *lrm, HaEnv *env, const HaWorld *world, Worker *worker, const HaConfig *config)
{
    if (runs_here(world, worker->sid))
        return HA_RC_OK;
    /* on-poweroff may have been set since this start was queued. */
    if (lrm_stays_off(env, world, ha_status_service(lrm->view, worker->sid)))
        return NOT_YET;
    /* S40: no record of an earlier start may be left; lrm_keep_records() is at it. */
    if (config->run != NULL && g_strcmp0(config->run->node, env->node) == 0
        && g_strcmp0(config->run->boot, world->boot) == 0)
        return NOT_YET;
    /* In maintenance the lease may just have been given up, or taken: S26. */
    if (!(lrm->has_lease && lrm->kept))
        return NOT_YET;
    if (!world->quorate) /* it could not commit its run record */
        return NOT_YET;
    /* It would fail, and count as failed: the master moves it, or the storage comes back; a backup
     * comes to its end. */
    const char *lacks = !ha_config_fits(config, env->node)         ? "a storage that is lost here"
                        : config->disks.fault != NULL              ? "a usable copy of its disks"
                        : ha_config_is_locked(config)              ? "the end of its lock"
                        : waits_for_other_node(env, world, worker) ? "a node that can write"
                                                                   : NULL;
    if (!ha_config_fits(config, env->node))
        lrm_refund_attempts(lrm, worker);
    if (lacks != NULL) {
        if (worker->waited == 0 && lrm->counts)
            ha_emit(env, ha_event_new(HA_EVENT_START_WAITS, HA_F_SID, worker->sid, HA_F_WITH, lacks,
                                      HA_F_END));
        return NOT_YET;
    }
    LrmAttempt attempt = lrm_next_attempt(lrm, env, world, worker, config);
    if (attempt == LRM_ATTEMPT_NONE_LEFT)
        return HA_RC_ERROR;
    if (attempt == LRM_ATTEMPT_LATER || !has_slot(lrm, world, worker)
        || lrm_pauses(lrm, world, worker) || lrm_must_wait(lrm, env, world, worker, config))
        return NOT_YET;
    if (!worker->held)
        ha_emit(env, ha_event_new(HA_EVENT_SERVICE_STARTING, HA_F_SID, worker->sid, HA_F_END));
    return submit(lrm, env, worker, HA_JOB_START);
}

/* The CRM does not act on a failed stop of a service that is in state stopped, so the LRM retries
 * for as long as the VM runs. It repeats the request for a VM that has to leave a lost storage.
 * Each retry is a task with a log of its own. */
static bool
waits_to_retry_stop(const Lrm *lrm, const Worker *worker)
{
    enum { RETRY_ROUNDS = 10 };
    const HaResult *last = worker->command == HA_STATE_STOPPED
                               ? g_hash_table_lookup(lrm->status->results, worker->uid)
                               : NULL;
    bool has_failed = worker->command == HA_STATE_STOPPED
                          ? last != NULL && last->rc != HA_RC_OK
                          : !worker->reset && g_hash_table_contains(lrm->failed_stops, worker->sid);

    return has_failed && worker->waited < RETRY_ROUNDS;
}

static int
execute_stop(Lrm *lrm, HaEnv *env, const HaWorld *world, Worker *worker, const HaConfig *config)
{
    if (!runs_here(world, worker->sid))
        return HA_RC_OK;
    /* It would be refused at once, and tried at once again. Who shuts the node down cannot wait. */
    bool is_locked = config->lock != NULL && !ha_config_backup_hangs(config, env->node);
    if (!has_slot(lrm, world, worker)
        || (worker->uid != NULL && (is_locked || waits_to_retry_stop(lrm, worker))))
        return NOT_YET;
    if (config->disks.replicated && lrm_awaits_marks(lrm, env, world))
        return NOT_YET;
    ha_emit(env, ha_event_new(HA_EVENT_SERVICE_STOPPING, HA_F_SID, worker->sid, HA_F_TIMEOUT,
                              worker->timeout_s, HA_F_END));
    return submit(lrm, env, worker, HA_JOB_STOP);
}

static int
execute_move(Lrm *lrm, HaEnv *env, const HaWorld *world, Worker *worker, const HaConfig *config)
{
    if (g_strcmp0(config->node, worker->target) == 0)
        return HA_RC_OK;
    if (lrm_migration_is_late(lrm, env, worker) || lrm_stop_cancels_copy(lrm, world, worker)
        || lrm_starts_instead(lrm, env, world, worker, config))
        return HA_RC_ERROR;
    /* Gone since that was decided: there it would stay down until its node is back. */
    if (!ha_world_online(world, worker->target))
        return job_result(env, worker, HA_RC_ERROR);
    if (worker->target == NULL) /* forgotten while HA was disarmed */
        return HA_RC_INVALID;
    if (runs_here(world, worker->sid) && ha_world_host_goes_down(world, worker->target))
        return job_result(env, worker, HA_RC_ERROR); /* it would be stopped there at once */
    if (worker->command == HA_STATE_REQUEST_START_BALANCE && runs_here(world, worker->sid)) {
        ha_emit(env, ha_event_new(HA_EVENT_START_BALANCE_IGNORED, HA_F_SID, worker->sid, HA_F_END));
        return HA_RC_IGNORED;
    }
    return has_slot(lrm, world, worker) ? submit(lrm, env, worker, HA_JOB_MOVE) : NOT_YET;
}

static int
execute(Lrm *lrm, HaEnv *env, const HaWorld *world, Worker *worker)
{
    const HaConfig *config = ha_world_config(world, worker->sid);

    if (lrm_is_suspended(lrm, worker->sid))
        return NOT_YET;
    if (g_hash_table_contains(world->local->busy, worker->sid))
        return lrm_adopt_migration(lrm, env, worker) ? BEGUN : NOT_YET;
    if (config == NULL || config->node == NULL)
        return HA_RC_UNKNOWN_SERVICE;
    if (worker->command == HA_STATE_ERROR) {
        ha_emit(env, ha_event_new(HA_EVENT_SERVICE_IN_ERROR, HA_F_SID, worker->sid, HA_F_END));
        return HA_RC_OK;
    }
    if (!g_str_equal(config->node, env->node)) {
        /* A move that this node has carried out, seen again. */
        if (g_strcmp0(config->node, worker->target) == 0)
            return HA_RC_OK;
        ha_emit(env, ha_event_new(HA_EVENT_SERVICE_NOT_HERE, HA_F_SID, worker->sid, HA_F_END));
        return HA_RC_WRONG_NODE;
    }
    /* It may no longer look like a running VM, but it has not stopped either (A6). */
    if (lrm_why_unkillable(lrm, world, worker->sid) != NULL)
        return worker->command == HA_STATE_STARTED || worker->reset
                       || (worker->uid != NULL && waits_to_retry_stop(lrm, worker))
                   ? NOT_YET
                   : job_result(env, worker, HA_RC_ERROR);
    worker->queue = queue_of(lrm, env, world, worker);
    switch (worker->command) {
    case HA_STATE_STARTED:
        return execute_start(lrm, env, world, worker, config);
    case HA_STATE_REQUEST_STOP:
    case HA_STATE_STOPPED:
        return execute_stop(lrm, env, world, worker, config);
    case HA_STATE_MIGRATE:
    case HA_STATE_RELOCATE:
    case HA_STATE_REQUEST_START_BALANCE:
        return execute_move(lrm, env, world, worker, config);
    default:
        return HA_RC_UNKNOWN_COMMAND;
    }
}

static gint
compare_waiting(gconstpointer a, gconstpointer b)
{
    const Worker *x = *(Worker *const *)a, *y = *(Worker *const *)b;
    return x->waited != y->waited ? y->waited - x->waited : strcmp(x->sid, y->sid);
}

/* While it waited, its VM was taken out of HA, or the CRM has withdrawn the start. */
static bool
is_void(const Lrm *lrm, const Worker *worker)
{
    if (worker->uid == NULL)
        return false;
    const HaService *service = ha_status_service(lrm->view, worker->sid);
    bool is_start = worker->command == HA_STATE_STARTED;
    return service == NULL || (service->state == HA_STATE_RECOVERY && is_start)
           || ((is_start || worker->reset) && g_strcmp0(service->uid, worker->uid) != 0);
}

/* A1: a start or kill that hangs, in a hook script for example, must not hold up other VMs. */
static bool
holds_slot(HaEnv *env, const Worker *worker)
{
    return worker->queue == LRM_QUEUE_SLOW
           || ha_elapsed_ms(worker->begun, env->now(env)) < LRM_QUICK_JOB_MS;
}

bool
lrm_run_workers(Lrm *lrm, HaEnv *env, const HaWorld *world)
{
    g_autoptr(GPtrArray) waiting = g_ptr_array_new();
    bool has_results = false;

    memset(lrm->under_way, 0, sizeof lrm->under_way);
    for (guint i = lrm->workers->len; i-- > 0;) {
        Worker *worker = lrm->workers->pdata[i];
        lrm_cancel_post_start(lrm, env, world, worker);
        if (worker->job_id != 0) {
            lrm->under_way[worker->queue] += holds_slot(env, worker);
            lrm_abort_unwanted_start(lrm, env, world, worker);
            lrm_cancel_migration(lrm, env, world, worker);
        } else if (is_void(lrm, worker)) {
            g_ptr_array_remove_index(lrm->workers, i);
        } else if (!lrm_stop_awaits_migration(lrm, env, worker)) {
            g_ptr_array_add(waiting, worker);
        }
    }
    g_ptr_array_sort(waiting, compare_waiting);
    for (guint i = 0; i < waiting->len; i++) {
        Worker *worker = waiting->pdata[i];
        int rc = execute(lrm, env, world, worker);
        if (rc == NOT_YET)
            worker->waited += lrm->counts;
        else if (rc != BEGUN)
            has_results =
                finish(lrm, env, world, worker, rc, lrm_why_unkillable(lrm, world, worker->sid))
                || has_results;
    }
    if (has_results)
        drop_old_results(lrm);
    return lrm->workers->len > 0;
}

/* A failed stop puts the service into state error. A task that was killed has not tried to the end.
 */
static bool
repeats_stop(Worker *worker, int rc)
{
    enum { REPEATS_MAX = 2 };

    return rc == HA_RC_CRASHED && worker->command == HA_STATE_REQUEST_STOP
           && worker->crashes++ < REPEATS_MAX;
}

void
lrm_job_done(Lrm *lrm, HaEnv *env, uint64_t id, int rc, const char *why)
{
    /* The job may have been killed by a local end that began while the main loop was blocked. */
    lrm_follow_lease(lrm, lease_loop_check_in(lrm->loop));
    if (!lrm_gate_job_done(lrm, id)) {
        for (guint i = 0; i < lrm->workers->len; i++) {
            Worker *worker = lrm->workers->pdata[i];
            if (worker->job_id != id)
                continue;
            /* The target of an adopted task is not known: execute() checks where the VM is. */
            if (repeats_stop(worker, rc) || (worker->adopted && rc == HA_RC_OK)) {
                worker->job_id = 0;
                worker->adopted = false;
            } else if (worker->aborted && rc != HA_RC_OK) {
                g_ptr_array_remove_index(lrm->workers, i);
            } else {
                const HaWorld *world = env->read(env);
                if (finish(lrm, env, world, worker, job_result(env, worker, rc), why))
                    drop_old_results(lrm);
            }
            break;
        }
    }
    lrm_step(lrm, env); /* jobs of a lease that is over are nobody's */
}
