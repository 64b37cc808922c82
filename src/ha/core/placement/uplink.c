#include "ha/core/placement/placement.h"

/*
 * Nodes on which a bridge of a VM has lost its uplink. They are a last resort for that VM. With
 * `network-loss: migrate` it also leaves such a node, once another node could have taken it for
 * LEAVE_MS. The delay keeps it in place while the ports of one switch fail or return one by one.
 */
enum { LEAVE_MS = 10000 };

static bool
lacks(HaRound *round, const char *sid, const char *node)
{
    const HaConfig *config = round_config(round, sid);

    return config != NULL && ha_config_lacks_uplink(config, node);
}

bool
round_lacks_uplink(HaRound *round, const HaGroup *group, const char *sid, const char *node)
{
    for (guint i = 0; group != NULL && i < group->sids->len; i++) {
        if (lacks(round, group->sids->pdata[i], node)
            && round_request(round, group->sids->pdata[i]) == HA_REQUEST_STARTED) {
            return true;
        }
    }
    return sid != NULL && lacks(round, sid, node);
}

static bool
has_alternative(HaRound *round, const HaService *service)
{
    const HaGroup *group = ha_affinity_group(round->crm->affinity, service->sid);
    g_autofree bool *usable = group != NULL ? round_group_nodes(round, group, service->sid) : NULL;
    g_autoptr(GHashTable) apart = round_apart(round, service->sid);

    for (guint i = 0; i < ha_usage_nodes(round->usage); i++) {
        const char *node = ha_usage_node_name(round->usage, i);

        if ((usable == NULL || usable[i]) && !round_lacks_uplink(round, group, service->sid, node)
            && !g_hash_table_contains(apart, node) && !round_is_shaky(round, node)
            && round_can_host(round, service, node)) {
            return true;
        }
    }
    return false;
}

static bool
wants_to_leave(HaRound *round, const HaService *service)
{
    const HaConfig *config = round_config(round, service->sid);

    return config != NULL && config->follows_uplink && ha_config_lacks_uplink(config, service->node)
           && (service->state == HA_STATE_STARTED || service->state == HA_STATE_MIGRATE)
           && !round_is_lost(round, service) && has_alternative(round, service);
}

void
round_note_uplinks(HaRound *round)
{
    g_autoptr(GHashTable) before = g_steal_pointer(&round->crm->uplinks);
    GHashTable *next = NULL;
    GHashTableIter iter;
    gpointer sid;
    gpointer service;

    g_hash_table_iter_init(&iter, round->status->services); /* into a table: in any order */
    while (g_hash_table_iter_next(&iter, &sid, &service)) {
        if (!wants_to_leave(round, service)) {
            continue;
        }
        const int64_t *since_ms = before != NULL ? g_hash_table_lookup(before, sid) : NULL;
        if (next == NULL) {
            next = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
        }
        g_hash_table_insert(
            next, g_strdup(sid),
            g_memdup2(since_ms != NULL ? since_ms : &round->now_ms, sizeof(int64_t)));
    }
    round->crm->uplinks = next;
}

bool
round_seeks_uplink(const HaRound *round, const HaService *service)
{
    const int64_t *since_ms = service != NULL && round->crm->uplinks != NULL
                                  ? g_hash_table_lookup(round->crm->uplinks, service->sid)
                                  : NULL;

    return since_ms != NULL && round->now_ms - *since_ms >= LEAVE_MS
           && !round_is_lost(round, service);
}
