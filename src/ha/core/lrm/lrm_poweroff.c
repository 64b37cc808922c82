#include "ha/core/lrm/lrm_priv.h"

/*
 * Guests that power themselves off. With `on-poweroff stop` the LRM sets the requested state to
 * stopped, without waiting for QEMU's exit or for the CRM: only that commit outlives this node.
 * Until then the node's record of the power-off (HaLocal.powered_off) prevents a restart.
 */

static bool
contains(GHashTable *table, const char *sid)
{
    return table != NULL && g_hash_table_contains(table, sid);
}

/* The record is of the VM's latest run, and HA would start the VM again. */
static bool
is_current(const HaEnv *env, const HaWorld *world, const HaConfig *config)
{
    return config != NULL && contains(world->local->powered_off, config->sid) && !config->unmanaged
           && config->state == HA_REQUEST_STARTED && g_strcmp0(config->node, env->node) == 0
           && (config->run == NULL
               || g_strcmp0(config->run->start_id,
                            g_hash_table_lookup(world->local->powered_off, config->sid))
                      == 0);
}

static bool
is_to_stop(const HaEnv *env, const HaWorld *world, const HaConfig *config)
{
    return is_current(env, world, config) && config->stays_off
           && !contains(world->local->asked_off, config->sid);
}

bool
lrm_has_powered_off(const HaEnv *env, const HaWorld *world, const char *sid)
{
    return is_current(env, world, ha_world_config(world, sid));
}

bool
lrm_stays_off(const HaEnv *env, const HaWorld *world, const HaService *service)
{
    const HaConfig *config = ha_world_config(world, service->sid);

    /* The CRM needs a round to follow the requested state. */
    return service->state == HA_STATE_STARTED && config != NULL && config->stays_off
           && (config->state == HA_REQUEST_STOPPED || is_to_stop(env, world, config));
}

/* The snapshot may not show yet that a migration has brought the VM here. */
static bool
may_have_arrived(const HaEnv *env, const HaWorld *world, const HaConfig *config)
{
    return config != NULL && g_strcmp0(config->node, env->node) != 0
           && contains(world->local->running, config->sid);
}

/* A request to start the VM may follow the commit at once, and must not be undone. */
static void
forget_committed(Lrm *lrm, HaEnv *env)
{
    for (guint i = 0; i < lrm->poweroffs.sids->len; i++) {
        const char *sid = lrm->poweroffs.sids->pdata[i];

        ha_emit(env, ha_event_new(HA_EVENT_SERVICE_STAYS_OFF, HA_F_SID, sid, HA_F_END));
        g_hash_table_add(lrm->known_down, g_strdup(sid));
        env->forget_poweroff(env, sid);
    }
    g_clear_pointer(&lrm->poweroffs.sids, g_ptr_array_unref);
}

static void
request_stops(Lrm *lrm, HaEnv *env, const HaWorld *world, GPtrArray *sids)
{
    g_autoptr(HaCommit) commit = ha_commit_new(NULL, (HaGeneration){ 0, 0 });
    g_autoptr(GError) error = NULL;

    for (guint i = 0; i < sids->len; i++) {
        HaChange *change = ha_commit_add(commit, HA_CHANGE_SET_REQUEST, sids->pdata[i]);

        change->text = g_strdup(ha_request_name(HA_REQUEST_STOPPED));
        change->version = world->resources_version;
    }
    commit->id = ++lrm->commits;
    lrm->poweroffs.version = world->resources_version;
    HaOutcome outcome = env->commit(env, commit, &error);
    lrm->poweroffs.commit = outcome == HA_PENDING ? commit->id : 0;
    lrm->poweroffs.sids = outcome != HA_REFUSED ? g_ptr_array_ref(sids) : NULL;
}

void
lrm_follow_poweroffs(Lrm *lrm, HaEnv *env, const HaWorld *world)
{
    bool has_changed = world->resources_version != lrm->poweroffs.version;

    if (world->error != NULL || !world->quorate || lrm->poweroffs.commit != 0) {
        return;
    }
    if (lrm->poweroffs.sids != NULL) {
        if (has_changed) {
            forget_committed(lrm, env);
        }
        return;
    }
    if (world->local->powered_off == NULL) {
        return;
    }
    g_autoptr(GPtrArray) recorded = q_sorted_keys(world->local->powered_off);
    g_autoptr(GPtrArray) stops = g_ptr_array_new_with_free_func(g_free);
    for (guint i = 0; i < recorded->len; i++) {
        const HaConfig *config = ha_world_config(world, recorded->pdata[i]);

        if (is_to_stop(env, world, config)) {
            g_ptr_array_add(stops, g_strdup(config->sid));
        } else if (!is_current(env, world, config) && !may_have_arrived(env, world, config)) {
            env->forget_poweroff(env, recorded->pdata[i]);
        }
    }
    if (stops->len > 0 && (has_changed || lrm->counts)) { /* a failed commit: once a round */
        request_stops(lrm, env, world, stops);
    }
}

void
lrm_poweroffs_committed(Lrm *lrm, const GError *error)
{
    lrm->poweroffs.commit = 0;
    if (error != NULL) {
        g_clear_pointer(&lrm->poweroffs.sids, g_ptr_array_unref);
    }
}
