#include "ha/core/insight/failback.h"
#include "ha/core/insight/world_view.h"
#include "ha/core/placement/separation.h"
#include "ha/core/rules/motion.h"

void
ha_failback_free(HaFailback *failback)
{
    if (failback == NULL)
        return;
    g_free(failback->node);
    g_strfreev(failback->rules);
    g_free(failback->via);
    g_free(failback->instead);
    g_free(failback);
}

/* Changes the round's copy of the status to what it is after the migration. */
static void
arrive(HaRound *round, const char *sid, const char *target)
{
    HaService *service = ha_status_service(round->status, sid);

    if (service == NULL || round_request(round, sid) != HA_REQUEST_STARTED
        || service->state == HA_STATE_ERROR)
        return;
    service->state = HA_STATE_STARTED;
    /* The CRM looks at it before its start is confirmed, unless it has local disks. */
    service->running = round_config(round, sid)->copies != NULL;
    g_free(service->node);
    service->node = g_strdup(target);
    g_clear_pointer(&service->target, g_free);
    ha_own_move_free(service->own_move);
    service->own_move = NULL;
    if (round_online(round, service->maintenance_node))
        g_clear_pointer(&service->maintenance_node, g_free);
    service_load(round, service);
}

/* @members: the resource first, then its partners */
static HaFailback *
name_rules(GPtrArray *rules, GPtrArray *members, const char *target, const char *preferred)
{
    g_autoptr(GPtrArray) ids = g_ptr_array_new_with_free_func(g_free);
    const char *via = NULL;

    for (guint m = 0; m < members->len; m++) {
        for (guint i = 0; i < rules->len; i++) {
            const HaRule *rule = rules->pdata[i];
            if (rule->disabled || rule->type != HA_RULE_NODE
                || ha_rule_priority(rule, preferred) <= ha_rule_priority(rule, target)
                || !g_ptr_array_find_with_equal_func(rule->resources, members->pdata[m],
                                                     g_str_equal, NULL)
                || g_ptr_array_find_with_equal_func(ids, rule->id, g_str_equal, NULL))
                continue;
            if (ids->len == 0 && m > 0)
                via = members->pdata[m];
            g_ptr_array_add(ids, g_strdup(rule->id));
        }
    }
    if (ids->len == 0)
        return NULL;
    g_ptr_array_add(ids, NULL);
    HaFailback *failback = g_new(HaFailback, 1);
    *failback = (HaFailback){ g_strdup(preferred), g_strdupv((char **)ids->pdata), g_strdup(via) };
    return failback;
}

/* @next: (nullable): the node that HA would choose for @service after its migration */
static HaFailback *
predict_separation(HaRound *round, const HaService *service, const char *next)
{
    const HaService *partner = NULL;
    const HaRule *rule = separation_objection(round, service, service->node, &partner);
    bool stays = next == NULL || g_str_equal(next, service->node);

    if (rule == NULL)
        return NULL;
    const HaService *moved = stays ? partner : service;
    const char *to = stays && partner->state == HA_STATE_STARTED
                         ? round_choose(round, partner, HA_PREFER_STAY)
                         : next;
    if (to == NULL || (stays && partner->state != HA_STATE_STARTED)
        || !separation_is_less_crowded(round, moved, to))
        return NULL;
    HaFailback failback = { .node = g_strdup(to),
                            .rules = g_strdupv((char *[]){ rule->id, NULL }),
                            .separates = true,
                            .instead = stays ? g_strdup(partner->sid) : NULL };
    return g_memdup2(&failback, sizeof failback);
}

HaFailback *
ha_failback_predict(const HaWorld *world, const HaTiming *timing, const char *sid,
                    const char *target)
{
    g_autoptr(HaView) view = ha_view_new(world, timing, target);
    HaRound *round = ha_view_round(view);
    const HaAffinity *affinity = round->crm->affinity;
    const HaService *service = ha_status_service(round->status, sid);
    g_autoptr(GPtrArray) blockers = ha_motion_blockers(affinity, round->status, sid, target);
    g_autoptr(GPtrArray) members = g_ptr_array_new();
    GPtrArray *together = ha_affinity_together(affinity, sid);

    if (service == NULL || round_request(round, sid) != HA_REQUEST_STARTED || blockers->len > 0
        || !round_online(round, target) || !ha_motion_allowed(affinity, sid, target))
        return NULL;
    g_ptr_array_add(members, (gpointer)sid);
    if (together != NULL)
        g_ptr_array_extend(members, together, NULL, NULL);
    for (guint i = 0; i < members->len; i++)
        arrive(round, members->pdata[i], target);

    const char *next = round_choose(round, service, HA_PREFER_STAY);
    HaFailback *separation = predict_separation(round, service, next);
    if (separation != NULL || next == NULL || g_str_equal(next, target))
        return separation;
    g_autoptr(GPtrArray) rules = round_rules(round, NULL);
    g_autoptr(GPtrArray) nodes = q_sorted_keys(world->nodes);
    g_autoptr(GPtrArray) problems = ha_rules_transform(rules, nodes);
    return name_rules(rules, members, target, next);
}
