#include "ha/core/rules/motion.h"

GPtrArray *
ha_motion_blockers(const HaAffinity *affinity, const HaStatus *status, const char *sid,
                   const char *node)
{
    GPtrArray *blockers = g_ptr_array_new();
    GPtrArray *apart = affinity != NULL ? ha_affinity_apart(affinity, sid) : NULL;

    for (guint i = 0; apart != NULL && i < apart->len; i++) {
        const HaService *other = ha_status_service(status, apart->pdata[i]);
        if (other == NULL)
            continue;
        bool stays = other->target == NULL || g_str_equal(other->target, node);
        bool comes =
            g_strcmp0(other->target, node) == 0 || g_strcmp0(other->command_node, node) == 0;
        if (comes || (stays && g_strcmp0(other->node, node) == 0))
            g_ptr_array_add(blockers, other->sid);
    }
    return blockers;
}

GPtrArray *
ha_motion_companions(const HaAffinity *affinity, const HaStatus *status, const char *sid,
                     const char *node)
{
    GPtrArray *companions = g_ptr_array_new();
    GPtrArray *together = affinity != NULL ? ha_affinity_together(affinity, sid) : NULL;

    for (guint i = 0; together != NULL && i < together->len; i++) {
        const HaService *partner = ha_status_service(status, together->pdata[i]);
        if (partner != NULL
            && g_strcmp0(partner->target != NULL ? partner->target : partner->node, node) != 0)
            g_ptr_array_add(companions, partner->sid);
    }
    return companions;
}

bool
ha_motion_allowed(const HaAffinity *affinity, const char *sid, const char *node)
{
    GHashTable *nodes = affinity != NULL ? ha_affinity_nodes(affinity, sid) : NULL;

    return nodes == NULL || g_hash_table_contains(nodes, node);
}
