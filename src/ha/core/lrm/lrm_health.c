#include "ha/core/lrm/lrm_priv.h"
#include "ha/core/model/ends.h"
#include "ha/core/model/order.h"

/* Services that live and do not answer, and services that wait for others. */

enum { RESETS_MAX = 3, HOUR_MS = 3600 * 1000 };

/* How often @sid was reset within the last hour. */
static GArray *
recent_resets(Lrm *lrm, const char *sid, int64_t now_ms)
{
    GArray *times = g_hash_table_lookup(lrm->resets, sid);

    if (times == NULL) {
        times = g_array_new(FALSE, FALSE, sizeof(int64_t));
        g_hash_table_insert(lrm->resets, g_strdup(sid), times);
    }
    while (times->len > 0 && now_ms - g_array_index(times, int64_t, 0) >= HOUR_MS)
        g_array_remove_index(times, 0);
    return times;
}

static void
reset(Lrm *lrm, HaEnv *env, const HaService *service, const char *why)
{
    int64_t now_ms = env->now(env).boot_ms;
    GArray *times = recent_resets(lrm, service->sid, now_ms);
    bool give_up = times->len >= RESETS_MAX;
    Worker *worker = lrm_queue(lrm, service, service->uid, HA_STATE_REQUEST_STOP);

    if (worker == NULL)
        return;
    worker->reset = true;
    worker->give_up = give_up;
    worker->timeout_s = 0; /* what does not answer is not asked to stop */
    if (!give_up)
        g_array_append_val(times, now_ms);
    ha_emit(env,
            ha_event_new(give_up ? HA_EVENT_SERVICE_GIVEN_UP : HA_EVENT_SERVICE_UNHEALTHY, HA_F_SID,
                         service->sid, HA_F_TEXT, why, HA_F_TRIES, (int)times->len, HA_F_END));
    if (give_up)
        g_hash_table_remove(lrm->resets, service->sid); /* it begins anew where it goes */
}

void
lrm_check_health(Lrm *lrm, HaEnv *env, const HaWorld *world)
{
    if (world->local->sick == NULL)
        return;
    g_autoptr(GPtrArray) sids = q_sorted_keys(world->local->sick);
    for (guint i = 0; i < sids->len; i++) {
        const HaService *service = ha_status_service(lrm->view, sids->pdata[i]);
        const HaResult *result = service != NULL && service->uid != NULL
                                     ? g_hash_table_lookup(lrm->status->results, service->uid)
                                     : NULL;
        const HaConfig *config = ha_world_config(world, sids->pdata[i]);
        /* Only what runs here as it should: not what is on its way in, out, or stopped. Who is
         * locked cannot be stopped now, and may well be slow for the very backup. */
        if (result == NULL || config == NULL || config->lock != NULL || result->rc != HA_RC_OK
            || service->state != HA_STATE_STARTED || g_strcmp0(service->node, env->node) != 0
            || !g_hash_table_contains(world->local->running, service->sid)
            || g_hash_table_contains(world->local->busy, service->sid)
            || lrm_find_worker(lrm, service->sid) != NULL)
            continue;
        reset(lrm, env, service, g_hash_table_lookup(world->local->sick, service->sid));
    }
}

void
lrm_reset_done(Lrm *lrm, const HaWorld *world, const Worker *worker)
{
    g_hash_table_add(lrm->known_down, g_strdup(worker->sid));
    /* A guest that is gone is started again, here, as one that ended by itself. If it was the last
     * time, the master hears of a start that failed, and chooses another node. */
    if (!worker->give_up || worker->uid == NULL)
        return;
    ha_lrm_status_set(lrm->status, worker->uid, worker->sid, HA_STATE_STARTED, HA_RC_ERROR, NULL);
    lrm->dirty = true;
}

void
lrm_note_ready(Lrm *lrm, const HaWorld *world)
{
    GHashTable *ready = world->local->ready;
    guint count = ready != NULL ? g_hash_table_size(ready) : 0;
    guint before = lrm->status->ready != NULL ? g_hash_table_size(lrm->status->ready) : 0;

    if (count == before && (count == 0 || lrm_same_set(ready, lrm->status->ready)))
        return;
    g_clear_pointer(&lrm->status->ready, g_hash_table_unref);
    g_autoptr(GPtrArray) now = ready != NULL ? q_sorted_keys(ready) : g_ptr_array_new();
    for (guint i = 0; i < now->len; i++)
        ha_lrm_status_set_ready(lrm->status, now->pdata[i]);
    lrm->dirty = true;
}

/* ------------------------------------------------------------------ guests that end by themselves
 */

void
lrm_note_end(Lrm *lrm, HaEnv *env, const HaWorld *world, HaResult *result)
{
    if (!g_hash_table_add(lrm->known_down, g_strdup(result->sid)))
        return;
    ha_ends_note(result, world->wall_s);
    lrm->dirty = true;
    HaEventKind kind = lrm_has_powered_off(env, world, result->sid) ? HA_EVENT_SERVICE_POWERED_OFF
                                                                    : HA_EVENT_SERVICE_FOUND_DEAD;
    ha_emit(env, ha_event_new(kind, HA_F_SID, result->sid, HA_F_END));

    int pause_s = ha_ends_pause_s(result, world->wall_s);
    if (pause_s > 0)
        ha_emit(env, ha_event_new(HA_EVENT_START_PAUSED, HA_F_SID, result->sid, HA_F_TRIES,
                                  ha_ends_lately(result, world->wall_s, NULL), HA_F_SECONDS,
                                  pause_s, HA_F_END));
}

/* Asked for anew, by a person say, it has another uid, and waits for nothing. */
bool
lrm_pauses(const Lrm *lrm, const HaWorld *world, const Worker *worker)
{
    const HaResult *result =
        worker->uid != NULL ? g_hash_table_lookup(lrm->status->results, worker->uid) : NULL;

    return ha_ends_pause_s(result, world->wall_s) > 0;
}

/* ------------------------------------------------------------------ start order */

/* One that others have to wait for for some time after it is up. */
static bool
counts_from_now(const HaWorld *world, const HaConfig *config)
{
    return config != NULL && config->up_s != 0 && ha_order_is_up(world, config);
}

/* When services that others have to wait for came up, as far as this local manager has seen: what
 * was up before it began counts from then. */
void
lrm_note_up(Lrm *lrm, HaEnv *env, const HaWorld *world)
{
    GHashTableIter iter;
    gpointer sid, config;

    if (lrm->view == NULL)
        return;
    g_hash_table_iter_init(&iter, lrm->up_since); /* each for itself: in any order */
    while (g_hash_table_iter_next(&iter, &sid, NULL)) {
        if (ha_status_service(lrm->view, sid) != NULL
            && !counts_from_now(world, ha_world_config(world, sid)))
            g_hash_table_iter_remove(&iter);
    }
    g_hash_table_iter_init(&iter, world->configs);
    while (g_hash_table_iter_next(&iter, &sid, &config)) {
        if (!counts_from_now(world, config) || ha_status_service(lrm->view, sid) == NULL
            || g_hash_table_contains(lrm->up_since, sid))
            continue;
        int64_t now_ms = env->now(env).boot_ms;
        g_hash_table_insert(lrm->up_since, g_strdup(sid), g_memdup2(&now_ms, sizeof now_ms));
    }
}

/* One that @config comes after is up, and its `up` seconds are not over. */
static bool
comes_too_soon(Lrm *lrm, HaEnv *env, const HaWorld *world, const HaConfig *config)
{
    const char *const *depends = (const char *const *)config->depends;
    int64_t now_ms = env->now(env).boot_ms;
    GHashTableIter iter;
    gpointer sid, since;

    g_hash_table_iter_init(&iter, lrm->up_since); /* any: the order does not matter */
    while (g_hash_table_iter_next(&iter, &sid, &since)) {
        const HaConfig *other = ha_world_config(world, sid);
        bool after = other != NULL
                     && ((other->order > 0 && other->order < config->order)
                         || (depends != NULL && g_strv_contains(depends, sid)));
        if (after && now_ms - *(int64_t *)since < (int64_t)other->up_s * 1000)
            return true;
    }
    return false;
}

bool
lrm_must_wait(Lrm *lrm, HaEnv *env, const HaWorld *world, Worker *worker, const HaConfig *config)
{
    if (config->depends == NULL && config->order <= 0)
        return false;
    const HaConfig *before = ha_order_before(
        world, lrm->view, config, (int64_t)worker->waited * env->timing->round_ms / 1000);
    if (before == NULL) {
        lrm_note_up(lrm, env, world);
        return comes_too_soon(lrm, env, world, config);
    }
    if (g_strcmp0(worker->behind, before->sid) != 0) {
        g_free(worker->behind);
        worker->behind = g_strdup(before->sid);
        ha_emit(env, ha_event_new(HA_EVENT_START_WAITS, HA_F_SID, worker->sid, HA_F_WITH,
                                  before->sid, HA_F_END));
    }
    return true;
}
