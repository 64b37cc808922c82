#include "ha/core/model/order.h"
#include <string.h>
#include "base/sorted.h"

bool
ha_order_is_up(const HaWorld *world, const HaConfig *config)
{
    const HaNode *node = config->run != NULL ? ha_world_node(world, config->run->node) : NULL;
    const HaLrmStatus *lrm;

    if (node == NULL || !node->online || g_strcmp0(node->boot, config->run->boot) != 0)
        return false;
    if (config->probe == NULL)
        return true;
    lrm = g_hash_table_lookup(world->lrm, node->name);
    return lrm != NULL && lrm->ready != NULL && g_hash_table_contains(lrm->ready, config->sid);
}

/* It is to run, and is on its way. */
static bool
will_be_up(const HaStatus *status, const HaConfig *config)
{
    const HaService *service = ha_status_service(status, config->sid);

    return service != NULL && !config->unmanaged && config->state == HA_REQUEST_STARTED
           && service->state != HA_STATE_ERROR && service->state != HA_STATE_FREEZE;
}

/* One with replicas may only be waiting for the choice among them. */
bool
ha_order_is_held(const HaWorld *world, const HaStatus *status, const HaConfig *config)
{
    const HaService *service = ha_status_service(status, config->sid);

    return world->datacenter->holds_for_memory && service != NULL
           && service->state == HA_STATE_RECOVERY && config->copies == NULL;
}

const HaConfig *
ha_order_before(const HaWorld *world, const HaStatus *status, const HaConfig *config,
                int64_t waited_s)
{
    for (guint i = 0;
         config->depends != NULL && config->depends[i] != NULL && waited_s < HA_DEPENDS_WAIT_S;
         i++) {
        const HaConfig *other = ha_world_config(world, config->depends[i]);
        if (other != NULL && will_be_up(status, other) && !ha_order_is_up(world, other))
            return other;
    }
    if (config->order <= 0 || waited_s >= HA_ORDER_WAIT_S)
        return NULL;
    g_autoptr(GPtrArray) sids = q_sorted_keys(status->services);
    for (guint i = 0; i < sids->len; i++) {
        const HaConfig *other = ha_world_config(world, sids->pdata[i]);
        if (other != NULL && other->order > 0 && other->order < config->order
            && will_be_up(status, other) && !ha_order_is_up(world, other)
            && !ha_order_is_held(world, status, other))
            return other;
    }
    return NULL;
}

static bool
reaches(GHashTable *configs, const char *from, const char *goal, GHashTable *seen)
{
    const HaConfig *config = g_hash_table_lookup(configs, from);

    if (g_str_equal(from, goal))
        return true;
    if (config == NULL || config->depends == NULL || !g_hash_table_add(seen, (gpointer)from))
        return false;
    for (guint i = 0; config->depends[i] != NULL; i++) {
        if (reaches(configs, config->depends[i], goal, seen))
            return true;
    }
    return false;
}

bool
ha_order_check_depends(GHashTable *configs, const char *sid, char **depends, GError **error)
{
    for (guint i = 0; depends != NULL && depends[i] != NULL; i++) {
        g_autoptr(GHashTable) seen = g_hash_table_new(g_str_hash, g_str_equal);
        if (reaches(configs, depends[i], sid, seen))
            return q_set_error(error, Q_ERROR_INVALID,
                               "'%s' would wait for itself: '%s' depends on it", sid, depends[i]);
    }
    return true;
}
