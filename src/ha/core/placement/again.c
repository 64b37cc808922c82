#include "ha/core/placement/planned_move_priv.h"

/*
 * Moves that HA decides on by itself (home after maintenance, off a node that is to be left, to a
 * better one) and that fail: tried again as long as their reason holds, with growing pauses. All of
 * it stands in the status, so another master goes on with it, and `explain` can tell.
 */
enum { FIRST_S = 10, MOST_S = 600, MOST_TO_LEAVE_S = 60 };

void
round_own_move(HaRound *round, HaService *service, const char *to)
{
    if (service->own_move == NULL)
        service->own_move = g_new0(HaOwnMove, 1);
    g_free(service->own_move->to);
    service->own_move->to = g_strdup(to);
    if (!round_move_is_optional(round, service))
        return;
    /* service_set() takes the options of a migration from these fields, and clears them. */
    g_free(service->command_node);
    g_free(service->command_options);
    service->command_node = g_strdup(to);
    service->command_options = g_strdup(HA_MOVE_OPTIONAL);
}

/* Where a service cannot stay, somebody waits for the node to be empty; one that is down has
 * nothing to lose by another try. */
static int
pause_s(HaRound *round, const HaService *service)
{
    int doubled = FIRST_S << MIN(service->own_move->failed - 1, 6);

    if (round_is_stuck(round, service))
        return FIRST_S;
    return MIN(doubled, round_online(round, service->node) ? MOST_S : MOST_TO_LEAVE_S);
}

static char *
reason(HaRound *round, const HaService *service, const HaResult *result)
{
    const HaConfig *config = round_config(round, service->sid);

    if (result->why != NULL)
        return g_strdup(result->why);
    if (config != NULL && config->lock != NULL)
        return g_strdup_printf("it is locked (%s)", config->lock);
    return NULL;
}

void
round_own_move_failed(HaRound *round, HaService *service, const HaResult *result)
{
    HaOwnMove *move = service->own_move;

    if (move == NULL)
        return; /* a person's: that one says so, and asks again if need be */
    move->failed = MIN(move->failed, 1000) + 1;
    int seconds = pause_s(round, service);
    move->again_s = round->world->wall_s + seconds;
    g_free(move->why);
    move->why = reason(round, service, result);
    round_emit(round, ha_event_new(HA_EVENT_MOVE_AGAIN, HA_F_SID, service->sid, HA_F_TO, move->to,
                                   HA_F_TRIES, move->failed, HA_F_SECONDS, seconds, HA_F_REASON,
                                   move->why, HA_F_END));
}

/* A clock that was set back must not make it wait longer than it was to; nor must a pause from when
 * it still ran. */
bool
round_own_move_backs_off(HaRound *round, const HaService *service)
{
    const HaOwnMove *move = service->own_move;

    if (move == NULL || move->failed == 0)
        return false;
    int64_t left_s = move->again_s - round->world->wall_s;
    /* The clock counts whole seconds: ending at 0 would cut the pause short by up to one. */
    return left_s >= 0 && left_s <= pause_s(round, service);
}

static bool
has_lock(HaRound *round, const char *sid)
{
    const HaConfig *config = round_config(round, sid);

    return config != NULL && config->lock != NULL;
}

/* @sids: (nullable) */
static bool
any_has_lock(HaRound *round, GPtrArray *sids)
{
    for (guint i = 0; sids != NULL && i < sids->len; i++) {
        if (has_lock(round, sids->pdata[i]))
            return true;
    }
    return false;
}

bool
round_own_move_waits(HaRound *round, const HaService *service)
{
    const HaAffinity *affinity = round->crm->affinity;
    const char *target = NULL;

    if (round_own_move_backs_off(round, service))
        return true;
    /* Placement has applied rules and memory already, so only a lock can delay its choice. */
    bool may_wait = has_lock(round, service->sid)
                    || (affinity != NULL
                        && (any_has_lock(round, ha_affinity_together(affinity, service->sid))
                            || any_has_lock(round, ha_affinity_apart(affinity, service->sid))));
    g_autofree char *why = may_wait ? round_move_wait(round, service, &target) : NULL;
    return why != NULL;
}

/* Who has to leave tries another node next, if there is one. */
bool
round_own_move_avoids(const HaRound *round, const HaService *service, const char *node)
{
    return service != NULL && service->own_move != NULL && service->own_move->failed > 0
           && service->state == HA_STATE_STARTED && !round_online(round, service->node)
           && g_strcmp0(service->own_move->to, node) == 0;
}

/* Its home is back, and may have it. Services to be together with it are drawn there, not here. */
bool
round_goes_home(HaRound *round, const HaService *service)
{
    const char *home = service->maintenance_node;
    const HaConfig *config = round_config(round, service->sid);

    if (home == NULL || service->state != HA_STATE_STARTED || g_strcmp0(home, service->node) == 0
        || !round_online(round, home) || config == NULL || !round_failback(round, config))
        return false;
    const HaGroup *group = ha_affinity_group(round->crm->affinity, service->sid);
    if (group != NULL && !round_group_fails_back(round, group))
        return false;
    g_autoptr(GPtrArray) allowed = NULL;
    g_autoptr(GPtrArray) preferred = NULL;
    g_autoptr(GHashTable) apart = round_apart(round, service->sid);
    round_candidates(round, service->sid, &allowed, &preferred);
    return g_ptr_array_find_with_equal_func(preferred, home, g_str_equal, NULL)
           && !g_hash_table_contains(apart, home);
}
