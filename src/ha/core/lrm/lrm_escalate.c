#include "ha/core/fencing/unkillable.h"
#include "ha/core/lrm/lrm_priv.h"

/* The LRM's part of unkillable.h. */

const char *
lrm_why_unkillable(const Lrm *lrm, const HaWorld *world, const char *sid)
{
    GHashTable *unkillable = world->local->unkillable;

    /* The lease loop escalates for a suspended VM (S58). */
    return unkillable != NULL && !lrm_is_suspended(lrm, sid) ? g_hash_table_lookup(unkillable, sid)
                                                             : NULL;
}

static bool
is_overdue(const Lrm *lrm, HaEnv *env, const char *sid)
{
    const HaTime *since = g_hash_table_lookup(lrm->killed, sid);

    return ha_elapsed_ms(*since, env->now(env)) >= HA_KILL_PATIENCE_MS;
}

static void
note_unkillable(Lrm *lrm, HaEnv *env, const HaWorld *world)
{
    g_autoptr(GPtrArray) known = q_sorted_keys(lrm->killed);
    g_autoptr(GPtrArray) sids = world->local->unkillable != NULL
                                    ? q_sorted_keys(world->local->unkillable)
                                    : g_ptr_array_new();

    for (guint i = 0; i < known->len; i++) {
        if (lrm_why_unkillable(lrm, world, known->pdata[i]) == NULL) {
            g_hash_table_remove(lrm->killed, known->pdata[i]);
        }
    }
    for (guint i = 0; i < sids->len; i++) {
        const char *sid = sids->pdata[i];
        const char *why = lrm_why_unkillable(lrm, world, sid);

        if (why == NULL || g_hash_table_contains(lrm->killed, sid)) {
            continue;
        }
        HaTime now = env->now(env);
        g_autofree char *text = g_strconcat("cannot be killed: ", why, NULL);
        HaEvent *event = ha_event_new(HA_EVENT_REPORT, HA_F_SID, sid, HA_F_TEXT, text, HA_F_END);

        g_hash_table_insert(lrm->killed, g_strdup(sid), g_memdup2(&now, sizeof now));
        ha_event_set_level(event, HA_ERR);
        ha_emit(env, event);
    }
}

/* The order may be older than the exit of the VM, than this boot, or than the start of another VM.
 * Returns: (nullable): the VM for which this node is to be reset now */
static const char *
reason_to_reset(const Lrm *lrm, HaEnv *env, const HaWorld *world)
{
    if (!world->quorate || world->error != NULL
        || ha_status_reset(world->status, env->node) != HA_RESET_ORDERED
        || ha_reset_cost(world, world->status, env->node, NULL) != HA_RESET_IS_FREE) {
        return NULL;
    }
    g_autoptr(GPtrArray) sids = q_sorted_keys(lrm->killed);
    for (guint i = 0; i < sids->len; i++) {
        const HaConfig *config = ha_world_config(world, sids->pdata[i]);

        if (ha_unkillable(world, config) != NULL && !config->unmanaged
            && config->state == HA_REQUEST_STARTED && is_overdue(lrm, env, config->sid)) {
            return config->sid;
        }
    }
    return NULL;
}

void
lrm_escalate(Lrm *lrm, HaEnv *env, const HaWorld *world)
{
    if (world->local->unkillable == NULL && g_hash_table_size(lrm->killed) == 0) {
        return;
    }
    note_unkillable(lrm, env, world);
    const char *sid = lrm->has_lease && lrm->kept ? reason_to_reset(lrm, env, world) : NULL;
    if (sid != NULL) {
        g_autofree char *why =
            g_strdup_printf("VM %u cannot be killed, and is to start on another node (%s)",
                            ha_sid_vmid(sid), lrm_why_unkillable(lrm, world, sid));

        lrm_follow_lease(lrm, lease_loop_reset_host(lrm->loop, why));
    }
}

void
lrm_update_waits(Lrm *lrm, HaEnv *env, const HaWorld *world)
{
    g_autoptr(GPtrArray) sids = q_sorted_keys(lrm->killed);
    g_autoptr(GHashTable) before = g_steal_pointer(&lrm->status->waits);

    lrm_list_attempts(lrm, env, world, &lrm->status->waits);
    lrm_list_slow_starts(lrm, env, world, &lrm->status->waits);
    for (guint i = 0; i < sids->len; i++) {
        const char *sid = sids->pdata[i];

        ha_lrm_waits_add(&lrm->status->waits, sid,
                         &(HaLrmWait){ .kind = HA_LRM_WAIT_KILL,
                                       .why = (char *)lrm_why_unkillable(lrm, world, sid),
                                       .overdue = is_overdue(lrm, env, sid) });
    }
    lrm->dirty = lrm->dirty || !ha_lrm_waits_equal(before, lrm->status->waits);
}
