#include "ha/core/placement/planned_move.h"
#include <math.h>
#include "ha/core/placement/group_plan.h"
#include "ha/core/placement/planned_move_priv.h"
#include "ha/core/placement/separation.h"
#include "ha/core/rules/motion.h"

#define MIB (1024.0 * 1024)
#define GIB (1024.0 * MIB)

static HaMoveVerdict G_GNUC_PRINTF(3, 4)
    refuse(HaMoveVerdict verdict, char **why, const char *format, ...)
{
    va_list arguments;

    if (why != NULL) {
        va_start(arguments, format);
        *why = g_strdup_vprintf(format, arguments);
        va_end(arguments);
    }
    return verdict;
}

HaMoveVerdict
ha_move_judge(const HaMoveFacts *facts, char **why)
{
    if (facts->is_forbidden) {
        return refuse(HA_MOVE_FORBIDDEN, why, "a strict rule forbids that node");
    }
    if (!facts->may_overcommit && facts->needed_bytes > facts->unassigned_bytes) {
        return refuse(HA_MOVE_NO_MEMORY, why,
                      "it needs %.1f GiB, %.1f GiB are left, and datacenter.cfg has 'ha: "
                      "overcommit=0'",
                      facts->needed_bytes / GIB, facts->unassigned_bytes / GIB);
    }
    if (facts->needed_bytes > MAX(facts->free_bytes, 0)) {
        return refuse(HA_MOVE_NO_MEMORY, why,
                      "not enough free memory: it needs %.0f MiB, %.0f MiB are left",
                      ceil(facts->needed_bytes / MIB), floor(MAX(facts->free_bytes, 0) / MIB));
    }
    if (facts->lock != NULL && facts->locked != NULL) {
        return refuse(HA_MOVE_LOCKED, why, "%s, which has to move too, is locked (%s)",
                      facts->locked, facts->lock);
    }
    if (facts->lock != NULL) {
        return refuse(HA_MOVE_LOCKED, why, "it is locked (%s)", facts->lock);
    }
    return HA_MOVE_MAY_BEGIN;
}

/* ------------------------------------------------------------------ the facts of an HA resource */

/* The move of any other resource ends an outage, and is judged like a recovery. */
static bool
is_healthy(HaRound *round, const HaService *service)
{
    const HaConfig *config = round_config(round, service->sid);

    if (service->state != HA_STATE_STARTED || config == NULL || round_is_lost(round, service)
        || ha_config_leaves(config, service->node)) {
        return false;
    }
    /* A prediction has no run record for a VM that has just migrated. */
    const HaNode *node = ha_world_node(round->world, service->node);
    return service->running || config->run != NULL
           || (service->awaited && node != NULL
               && ha_free_memory_includes(&node->free_memory, ha_sid_vmid(service->sid)));
}

bool
round_move_is_optional(HaRound *round, const HaService *service)
{
    return is_healthy(round, service) && !round_seeks_uplink(round, service)
           && !ha_world_goes_down(round->world, service->node)
           && ha_status_reset(round->status, service->node) == HA_RESET_NONE;
}

double
round_memory_needed(HaRound *round, const HaService *service, guint node)
{
    HaAffinity *affinity = round->crm->affinity;
    GPtrArray *together = affinity != NULL ? ha_affinity_together(affinity, service->sid) : NULL;
    double bytes = ha_usage_needs(round->usage, node, round_config(round, service->sid));

    for (guint i = 0; together != NULL && i < together->len; i++) {
        if (round_request(round, together->pdata[i]) == HA_REQUEST_STARTED) {
            bytes += ha_usage_needs(round->usage, node, round_config(round, together->pdata[i]));
        }
    }
    return bytes;
}

static HaMoveFacts
memory_facts(HaRound *round, const HaService *service, const char *node)
{
    HaMoveFacts facts = { .free_bytes = INFINITY, .may_overcommit = true };
    bool moves = service->state == HA_STATE_STARTED && g_strcmp0(service->node, node) != 0;
    bool recovers = service->state == HA_STATE_RECOVERY;
    bool holds = round->world->datacenter->holds_for_memory;
    int index = moves || (recovers && holds) ? ha_usage_find(round->usage, node) : -1;

    if (index < 0 || round_request(round, service->sid) != HA_REQUEST_STARTED) {
        return facts;
    }
    bool is_planned = is_healthy(round, service);
    facts.needed_bytes = round_memory_needed(round, service, (guint)index);
    facts.unassigned_bytes = ha_usage_free_memory(round->usage, (guint)index);
    facts.may_overcommit = !holds || !ha_world_node(round->world, node)->has_capacity
                           || !(recovers || is_planned || round_online(round, service->node));
    /* A VM that stayed on a host that goes down would be stopped, and recovered on the same target.
     */
    if (is_planned && !ha_world_host_goes_down(round->world, service->node)) {
        facts.free_bytes = ha_usage_measured_room(round->usage, (guint)index);
    }
    return facts;
}

bool
round_lacks_memory(HaRound *round, const HaService *service, const char *node)
{
    HaMoveFacts facts = memory_facts(round, service, node);

    return ha_move_judge(&facts, NULL) == HA_MOVE_NO_MEMORY;
}

char *
round_memory_shortage(HaRound *round, const HaService *service, const char *node)
{
    HaMoveFacts facts = memory_facts(round, service, node);
    char *why = NULL;

    ha_move_judge(&facts, &why);
    return why;
}

/* A move that is not optional cancels a backup. No other lock can be broken. */
static const char *
awaited_lock(HaRound *round, const HaService *service)
{
    const HaConfig *config = round_config(round, service->sid);

    if (config == NULL || config->lock == NULL || service->state != HA_STATE_STARTED) {
        return NULL;
    }
    return !g_str_equal(config->lock, "backup") || round_move_is_optional(round, service)
               ? config->lock
               : NULL;
}

/* @sids: (nullable); @are_there: those on @node have to move, else those on other nodes */
static void
note_locks(HaRound *round, GPtrArray *sids, const char *node, bool are_there, HaMoveFacts *facts)
{
    for (guint i = 0; facts->lock == NULL && sids != NULL && i < sids->len; i++) {
        const HaService *other = ha_status_service(round->status, sids->pdata[i]);

        if (other != NULL && group_plan_covers(round, other)
            && (g_strcmp0(other->node, node) == 0) == are_there) {
            facts->lock = awaited_lock(round, other);
            facts->locked = facts->lock != NULL ? other->sid : NULL;
        }
    }
}

HaMoveVerdict
round_check_move(HaRound *round, const HaService *service, const char *node, char **why)
{
    const HaAffinity *affinity = round->crm->affinity;
    HaMoveFacts facts = memory_facts(round, service, node);

    facts.is_forbidden = !ha_motion_allowed(affinity, service->sid, node);
    facts.lock = awaited_lock(round, service);
    /* Half of a group's move, or of a swap, would break a rule for as long as the lock lasts. */
    if (affinity != NULL && round_move_is_optional(round, service)) {
        note_locks(round, ha_affinity_together(affinity, service->sid), node, false, &facts);
        note_locks(round, ha_affinity_apart(affinity, service->sid), node, true, &facts);
    }
    return ha_move_judge(&facts, why);
}

char *
round_move_wait(HaRound *round, const HaService *service, const char **target)
{
    char *why = NULL;

    if (service->state != HA_STATE_STARTED || round_is_lost(round, service)
        || round_request(round, service->sid) != HA_REQUEST_STARTED) {
        return NULL;
    }
    const HaGroup *group = ha_affinity_group(round->crm->affinity, service->sid);
    *target = round_choose(round, service, HA_PREFER_STAY);
    /* The first choice may only settle a strict rule. A preference then moves the VM at once. */
    if (group != NULL && group->preferences->len > 0 && g_strcmp0(*target, service->node) == 0) {
        *target = round_choose(round, service, HA_PREFER_STAY);
    }
    if (*target != NULL && !g_str_equal(*target, service->node)) {
        round_check_move(round, service, *target, &why);
    }
    return why;
}

static bool
would_fail_back(HaRound *round, const HaService *service, const char *node)
{
    const HaGroup *group = ha_affinity_group(round->crm->affinity, service->sid);
    g_autofree int64_t *crowding = separation_crowding(round, group, service);
    int64_t here = separation_rank(round, group, crowding, service->node);
    int64_t there = separation_rank(round, group, crowding, node);

    return round_failback(round, round_config(round, service->sid))
           && (group == NULL || round_group_fails_back(round, group))
           && (there > here || (there == here && g_strcmp0(node, service->maintenance_node) == 0));
}

char *
round_move_lacks_memory(HaRound *round, const HaService *service, const char **target)
{
    if (!is_healthy(round, service) || round_request(round, service->sid) != HA_REQUEST_STARTED) {
        return NULL;
    }
    const HaConfig *config = round_config(round, service->sid);
    const char *chosen = round_choose(round, service, HA_PREFER_STAY);
    if (chosen != NULL && !g_str_equal(chosen, service->node)) {
        return NULL;
    }
    g_autoptr(GHashTable) apart = round_apart(round, service->sid);
    bool must_leave = chosen == NULL || !round_may_stay(round, service);
    for (guint i = 0; i < ha_usage_nodes(round->usage); i++) {
        const char *node = ha_usage_node_name(round->usage, i);

        if ((must_leave || would_fail_back(round, service, node))
            && ha_motion_allowed(round->crm->affinity, service->sid, node)
            && !g_hash_table_contains(apart, node) && ha_config_fits(config, node)
            && ha_config_migrates(config, node)
            && ha_copies_allow(config->copies, service->node, node)
            && round_lacks_memory(round, service, node)) {
            *target = node;
            return round_memory_shortage(round, service, node);
        }
    }
    return NULL;
}
