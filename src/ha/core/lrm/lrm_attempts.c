#include "ha/core/lrm/lrm_priv.h"

/*
 * When a start is attempted, and when its failure counts (A3).
 *
 * A VM gets max_restart + 1 attempts in each of max_relocate + 1 turns, usually on different nodes.
 * All turns but the last are quick, so that a fault of one node delays the VM by seconds. The last
 * one is spread over HA_ERROR_AFTER_MS. This LRM times that by itself: no clocks are compared, and
 * its restart can only make the wait longer.
 */
enum {
    RETRY_MS = 4000,     /* by then the LRM knows what its node lacks (guest/device/facts.c) */
    RECHECK_MS = 120000, /* what it has published may be stale, so an uncounted start tests it */
    LEAVE_MS = 5000,     /* before the VM goes to a node that has what this one lacks */
    COPY_MS = 20000,     /* the same if its disks have to be copied */
    LISTED_MAX = 64,     /* retries in lrm_status, whose size is limited */
};

typedef struct {
    char *uid;
    int failures;     /* that count, in this turn */
    bool is_timed;    /* the last turn has begun */
    int64_t began_ms; /* then */
    int64_t due_ms;   /* of the next attempt, or of the report that the last one has failed */
    int64_t due_s;    /* the same by the wall clock */
    char *why;        /* the last attempt has failed; or NULL */

    bool is_blocked;      /* it waits for an obstacle */
    bool hook_has_failed; /* to create HaConfig.left_to_hook, which is an obstacle from then on */
    int64_t elsewhere_ms; /* since when another node has no obstacle; 0: all have one */
} Attempts;

void
lrm_attempts_free(gpointer data)
{
    Attempts *attempts = data;

    g_free(attempts->uid);
    g_free(attempts->why);
    g_free(attempts);
}

static Attempts *
find_attempts(const Lrm *lrm, const Worker *worker)
{
    Attempts *attempts = g_hash_table_lookup(lrm->attempts, worker->sid);

    return attempts != NULL && g_strcmp0(attempts->uid, worker->uid) == 0 ? attempts : NULL;
}

static Attempts *
new_attempts(Lrm *lrm, const Worker *worker)
{
    Attempts *attempts = g_new0(Attempts, 1);

    attempts->uid = g_strdup(worker->uid);
    g_hash_table_replace(lrm->attempts, g_strdup(worker->sid), attempts);
    return attempts;
}

static void
set_due(Attempts *attempts, HaEnv *env, const HaWorld *world, int64_t due_ms)
{
    attempts->due_ms = due_ms;
    attempts->due_s = world->wall_s + ((due_ms - env->now(env).boot_ms + 999) / 1000);
}

static GPtrArray *
failed_nodes(const Lrm *lrm, const char *sid)
{
    const HaService *service = ha_status_service(lrm->view, sid);

    return service != NULL ? service->failed_nodes : NULL;
}

/* As the CRM counts in started_result(). */
static bool
is_last_turn(const Lrm *lrm, const HaConfig *config)
{
    const GPtrArray *failed = failed_nodes(lrm, config->sid);

    return (failed != NULL ? (int)failed->len : 0) >= config->max_relocate;
}

/* The pauses grow, because most causes that pass do so soon. */
static int64_t
spread_ms(int64_t step, int64_t steps)
{
    return step >= steps ? HA_ERROR_AFTER_MS : HA_ERROR_AFTER_MS * step / steps * step / steps;
}

/* ------------------------------------------------------------------ obstacles */

static bool
fits_elsewhere(HaEnv *env, const HaWorld *world, const HaConfig *config)
{
    g_autofree const HaNode **nodes = q_sorted_values(world->nodes);

    for (guint i = 0; nodes[i] != NULL; i++) {
        if (nodes[i]->online && !g_str_equal(nodes[i]->name, env->node)
            && ha_config_fits(config, nodes[i]->name)
            && ha_config_lacks(config, nodes[i]->name) == NULL
            && ha_copies_allow(config->copies, env->node, nodes[i]->name)) {
            return true;
        }
    }
    return false;
}

/* The failures before it were probably its doing. */
static Attempts *
begin_block(Lrm *lrm, HaEnv *env, const Worker *worker, const char *obstacle)
{
    Attempts *attempts = new_attempts(lrm, worker);
    g_autofree char *text = g_strconcat("waits to be started: ", obstacle, NULL);

    attempts->is_blocked = true;
    attempts->due_ms = env->now(env).boot_ms + RECHECK_MS;
    ha_emit(env, ha_event_new(HA_EVENT_REPORT, HA_F_SID, worker->sid, HA_F_TEXT, text, HA_F_END));
    return attempts;
}

void
lrm_refund_attempts(Lrm *lrm, const Worker *worker)
{
    new_attempts(lrm, worker);
}

/* ------------------------------------------------------------------ before and after an attempt */

/* No other node could take it, so this turn follows one that has just failed here. */
static bool
repeats_turn(const Lrm *lrm, HaEnv *env, const Worker *worker)
{
    const GPtrArray *failed = failed_nodes(lrm, worker->sid);

    return failed != NULL && failed->len > 0
           && g_str_equal(failed->pdata[failed->len - 1], env->node)
           && !g_hash_table_contains(lrm->status->results, worker->uid);
}

/* The time since the last turn counts: a migration that failed in between may have taken long. */
static Attempts *
repeat_turn(Lrm *lrm, HaEnv *env, const HaWorld *world, const Worker *worker, int max_restart)
{
    const int64_t *failed_ms = g_hash_table_lookup(lrm->failed_turns, worker->sid);
    Attempts *attempts = new_attempts(lrm, worker);

    attempts->is_timed = true;
    attempts->began_ms = failed_ms != NULL ? *failed_ms : env->now(env).boot_ms;
    set_due(attempts, env, world, attempts->began_ms + spread_ms(1, (int64_t)max_restart + 1));
    return attempts;
}

LrmAttempt
lrm_next_attempt(Lrm *lrm, HaEnv *env, const HaWorld *world, const Worker *worker,
                 const HaConfig *config)
{
    int64_t now_ms = env->now(env).boot_ms;
    Attempts *attempts = find_attempts(lrm, worker);
    const char *obstacle = ha_config_lacks(config, env->node);

    if (obstacle == NULL && attempts != NULL && attempts->hook_has_failed) {
        obstacle = config->left_to_hook;
    }
    if (obstacle != NULL) {
        if (attempts == NULL || !attempts->is_blocked) {
            attempts = begin_block(lrm, env, worker, obstacle);
        }
        if (!fits_elsewhere(env, world, config)) {
            attempts->elsewhere_ms = 0;
        } else if (attempts->elsewhere_ms == 0) {
            attempts->elsewhere_ms = now_ms;
        }
    } else if (attempts != NULL && attempts->is_blocked) {
        attempts = new_attempts(lrm, worker);
    } else if (attempts == NULL && is_last_turn(lrm, config) && repeats_turn(lrm, env, worker)) {
        attempts = repeat_turn(lrm, env, world, worker, config->max_restart);
    }
    if (attempts != NULL && now_ms < attempts->due_ms) {
        lrm->wake_ms = MIN(lrm->wake_ms, attempts->due_ms);
        return LRM_ATTEMPT_LATER;
    }
    return attempts != NULL && attempts->failures > config->max_restart ? LRM_ATTEMPT_NONE_LEFT
                                                                        : LRM_ATTEMPT_NOW;
}

/* Returns: whether the failure is put down to an obstacle */
static bool
is_excused(Lrm *lrm, HaEnv *env, const HaWorld *world, const Worker *worker, const HaConfig *config)
{
    Attempts *attempts = find_attempts(lrm, worker);
    /* Until the last turn, the hook gets its chance on other nodes. */
    const char *left_to_hook = is_last_turn(lrm, config) ? config->left_to_hook : NULL;
    const char *obstacle = ha_config_lacks(config, env->node);

    /* A storage that is late at boot is found lost while the start waits for it. */
    if (!world->quorate || !ha_config_fits(config, env->node) || config->disks.fault != NULL) {
        return true;
    }
    if (obstacle == NULL && left_to_hook == NULL) {
        return false;
    }
    if (attempts == NULL || !attempts->is_blocked) {
        attempts = begin_block(lrm, env, worker, obstacle != NULL ? obstacle : left_to_hook);
    }
    attempts->hook_has_failed = left_to_hook != NULL;
    attempts->due_ms = env->now(env).boot_ms + RECHECK_MS;
    return true;
}

static int64_t
next_due_ms(Attempts *attempts, const HaConfig *config, bool is_last, int64_t now_ms)
{
    int64_t due_ms = attempts->failures <= config->max_restart ? now_ms + RETRY_MS : now_ms;

    if (!is_last) {
        return due_ms;
    }
    if (!attempts->is_timed) {
        attempts->is_timed = true;
        attempts->began_ms = now_ms;
    }
    int64_t spread_due_ms = attempts->began_ms + spread_ms(attempts->failures, config->max_restart);
    return MAX(due_ms, spread_due_ms);
}

bool
lrm_start_failed(Lrm *lrm, HaEnv *env, const HaWorld *world, const Worker *worker, char **why)
{
    const HaConfig *config = ha_world_config(world, worker->sid);
    int64_t now_ms = env->now(env).boot_ms;

    if (config == NULL || is_excused(lrm, env, world, worker, config)) {
        return config != NULL;
    }
    Attempts *attempts = find_attempts(lrm, worker);
    if (attempts == NULL || attempts->is_blocked) {
        attempts = new_attempts(lrm, worker);
    }
    if (attempts->failures <= config->max_restart) {
        attempts->failures++;
        g_free(attempts->why);
        attempts->why = g_strdup(*why);
        set_due(attempts, env, world,
                next_due_ms(attempts, config, is_last_turn(lrm, config), now_ms));
    }
    if (attempts->failures <= config->max_restart) {
        ha_emit(env, ha_event_new(HA_EVENT_START_RETRY, HA_F_TRIES, attempts->failures, HA_F_SID,
                                  worker->sid, HA_F_END));
        return true;
    }
    if (now_ms < attempts->due_ms) {
        return true;
    }
    ha_emit(env, ha_event_new(HA_EVENT_START_RETRIES_EXHAUSTED, HA_F_SID, worker->sid, HA_F_TRIES,
                              config->max_restart, HA_F_END));
    g_free(*why);
    *why = g_steal_pointer(&attempts->why);
    g_hash_table_replace(lrm->failed_turns, g_strdup(worker->sid),
                         g_memdup2(&now_ms, sizeof now_ms));
    g_hash_table_remove(lrm->attempts, worker->sid);
    return false;
}

void
lrm_list_attempts(Lrm *lrm, HaEnv *env, const HaWorld *world, GHashTable **waits)
{
    g_autoptr(GPtrArray) sids = q_sorted_keys(lrm->attempts);
    int listed = 0;

    for (guint i = 0; i < sids->len; i++) {
        const char *sid = sids->pdata[i];
        const Attempts *attempts = g_hash_table_lookup(lrm->attempts, sid);
        const HaService *service = ha_status_service(lrm->view, sid);
        const HaConfig *config = ha_world_config(world, sid);

        if (service == NULL || config == NULL || g_strcmp0(service->uid, attempts->uid) != 0) {
            g_hash_table_remove(lrm->attempts, sid);
        } else if (attempts->elsewhere_ms != 0) {
            bool overdue = env->now(env).boot_ms - attempts->elsewhere_ms
                           >= (config->copies != NULL ? COPY_MS : LEAVE_MS);

            ha_lrm_waits_add(waits, sid, &(HaLrmWait){ HA_LRM_WAIT_OBSTACLE, .overdue = overdue });
        } else if (attempts->hook_has_failed && listed++ < LISTED_MAX) {
            ha_lrm_waits_add(waits, sid, &(HaLrmWait){ HA_LRM_WAIT_OBSTACLE });
        } else if (attempts->due_s != 0 && listed++ < LISTED_MAX) {
            HaLrmWaitKind kind =
                attempts->failures > config->max_restart ? HA_LRM_WAIT_VERDICT : HA_LRM_WAIT_RETRY;

            ha_lrm_waits_add(waits, sid,
                             &(HaLrmWait){ kind, attempts->why, .until_s = attempts->due_s });
        }
    }
}
