#include "ha/core/fencing/proof.h"
#include "ha/core/model/json_out.h"
#include "ha/core/round/round_state.h"

/*
 * S59: a node that returns under the same boot may hold suspended VMs. It gets L to take its lease
 * and resume them, once for each guard, so that a flapping node cannot delay a recovery for ever.
 */

typedef struct {
    HaGeneration guard; /* the newest that it was granted a grace for */
    int64_t until_ms;
} Returned;

static GHashTable *
table_of(Crm *crm)
{
    if (crm->returned == NULL) {
        crm->returned = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    }
    return crm->returned;
}

static bool
may_be_suspended(const HaWorld *world, const HaRun *run)
{
    const HaNode *node = ha_world_node(world, run->node);

    return node != NULL && g_strcmp0(node->boot, run->boot) == 0 && !run->is_void
           && !ha_run_is_kept(run, ha_world_agent_lease(world, run->node));
}

void
round_note_returned(HaRound *round)
{
    const HaWorld *world = round->world;
    GHashTableIter iter;
    gpointer value;

    g_hash_table_iter_init(&iter, world->configs); /* the newest guard counts: in any order */
    while (g_hash_table_iter_next(&iter, NULL, &value)) {
        const HaRun *run = ((const HaConfig *)value)->run;

        if (run == NULL || ha_generation_none(run->guard) || !ha_world_online(world, run->node)
            || !may_be_suspended(world, run)) {
            continue;
        }
        const Returned *known = g_hash_table_lookup(table_of(round->crm), run->node);
        if (known == NULL || ha_generation_compare(run->guard, known->guard) > 0) {
            Returned returned = { run->guard, round->now_ms + round->env->timing->lapse_ms };

            g_hash_table_insert(round->crm->returned, g_strdup(run->node),
                                g_memdup2(&returned, sizeof returned));
        }
    }
}

bool
round_awaits_resume(HaRound *round, const HaRun *run)
{
    if (run == NULL || round->crm->returned == NULL) {
        return false;
    }
    const Returned *known = g_hash_table_lookup(round->crm->returned, run->node);
    return known != NULL && round->now_ms < known->until_ms
           && ha_generation_compare(run->guard, known->guard) <= 0
           && may_be_suspended(round->world, run);
}

bool
crm_awaits_returned(const Crm *crm, int64_t now_ms)
{
    g_autofree const Returned **all = crm->returned != NULL ? q_sorted_values(crm->returned) : NULL;

    for (guint i = 0; all != NULL && all[i] != NULL; i++) {
        if (now_ms < all[i]->until_ms) {
            return true;
        }
    }
    return false;
}

bool
round_node_resumes(HaRound *round, const char *node)
{
    const Returned *known =
        round->crm->returned != NULL ? g_hash_table_lookup(round->crm->returned, node) : NULL;
    GHashTableIter iter;
    gpointer value;

    if (known == NULL || round->now_ms >= known->until_ms) {
        return false;
    }
    g_hash_table_iter_init(&iter, round->world->configs); /* any: the order does not matter */
    while (g_hash_table_iter_next(&iter, NULL, &value)) {
        const HaRun *run = ((const HaConfig *)value)->run;

        if (run != NULL && g_str_equal(run->node, node) && round_awaits_resume(round, run)) {
            return true;
        }
    }
    return false;
}

void
crm_returned_put(const Crm *crm, GString *out)
{
    if (crm->returned == NULL) {
        return;
    }
    g_autoptr(GPtrArray) nodes = q_sorted_keys(crm->returned);
    ha_put_name(out, "returned");
    g_string_append_c(out, '{');
    for (guint i = 0; i < nodes->len; i++) {
        const Returned *known = g_hash_table_lookup(crm->returned, nodes->pdata[i]);

        ha_put_name(out, nodes->pdata[i]);
        g_string_append_c(out, '{');
        ha_put_generation(out, "guard", known->guard);
        ha_put_int(out, "until_ms", known->until_ms, 0);
        g_string_append_c(out, '}');
    }
    g_string_append_c(out, '}');
}

void
crm_returned_restore(Crm *crm, JsonObject *object)
{
    g_autoptr(GList) nodes = object != NULL ? json_object_get_members(object) : NULL;

    for (GList *item = nodes; item != NULL; item = item->next) {
        JsonObject *row = q_json_object(object, item->data);

        if (row != NULL) {
            Returned *known = g_new0(Returned, 1);

            ha_generation_parse(q_json_string(row, "guard", NULL), &known->guard);
            known->until_ms = q_json_int(row, "until_ms", 0);
            g_hash_table_insert(table_of(crm), g_strdup(item->data), known);
        }
    }
}
