#include "ha/core/insight/explain_priv.h"
#include "ha/core/insight/trial.h"
#include "ha/core/placement/planned_move.h"

/* Placement plans no migration that needs a locked partner to move. So this file finds such a wait
 * by comparing two trials: one with the locks, and one without them. */

static void
add_locked(const Explain *explain, const GPtrArray *sids, GPtrArray *locked)
{
    for (guint i = 0; sids != NULL && i < sids->len; i++) {
        const HaConfig *config = ha_world_config(explain->world, sids->pdata[i]);

        if (config != NULL && config->lock != NULL
            && (config->run == NULL || !config->run->migrating)) {
            g_ptr_array_add(locked, (gpointer)config);
        }
    }
}

/* Returns: (transfer full): the node of the VM when nothing moves any more.
 * @unlocked: (nullable) (element-type HaConfig) */
static char *
final_node(const Explain *explain, const GPtrArray *unlocked)
{
    g_autoptr(HaTrial) trial = ha_trial_new(explain->world, explain->timing);
    HaWorld *world = ha_trial_world(trial);

    for (guint i = 0; unlocked != NULL && i < unlocked->len; i++) {
        const char *sid = ((const HaConfig *)unlocked->pdata[i])->sid;

        g_clear_pointer(&((HaConfig *)g_hash_table_lookup(world->configs, sid))->lock, g_free);
    }
    ha_trial_run(trial);
    return g_strdup(ha_world_config(world, explain->sid)->node);
}

void
explain_locked_partner(Explain *explain)
{
    const HaAffinity *affinity = ha_view_round(explain->view)->crm->affinity;
    const HaGroup *group = ha_affinity_group(affinity, explain->sid);
    g_autoptr(GPtrArray) locked = g_ptr_array_new();

    if (group == NULL) {
        return;
    }
    add_locked(explain, group->sids, locked);
    add_locked(explain, ha_affinity_apart(affinity, explain->sid), locked);
    for (guint i = 0; i < group->preferences->len; i++) {
        add_locked(explain, ((const HaApartSet *)group->preferences->pdata[i])->rule->resources,
                   locked);
    }
    if (locked->len == 0) {
        return;
    }
    g_autofree char *now = final_node(explain, NULL);
    g_autofree char *later = final_node(explain, locked);
    if (later == NULL || g_strcmp0(now, explain->service->node) != 0 || g_str_equal(later, now)) {
        return;
    }
    const HaConfig *first = explain->config->lock != NULL ? explain->config : locked->pdata[0];
    bool is_own = first == explain->config;
    g_autofree char *why = NULL;

    ha_move_judge(&(HaMoveFacts){ .lock = first->lock, .locked = is_own ? NULL : first->sid },
                  &why);
    explain_wait(explain, is_own ? HA_WAIT_LOCK : HA_WAIT_OBSTACLE, now, -1,
                 "the end of a lock before it migrates to %s: %s", later, why);
}
