#include "ha/core/crm/frozen.h"

/* Daemons that restart together take their node out of the membership for a few seconds. */
enum { RESTART_WAIT_MS = 30 * 1000 };

int64_t
ha_frozen_wait_ms(HaRound *round, const HaService *service)
{
    const HaConfig *config = round_config(round, service->sid);
    const HaLrmStatus *lrm = g_hash_table_lookup(round->world->lrm, service->node);
    const HaRun *run = config != NULL ? config->run : NULL;
    const HaDatacenter *datacenter = round->world->datacenter;

    if (lrm == NULL || lrm->mode != HA_MODE_RESTART || (run != NULL && run->stated_dead)
        || (config != NULL && config->node != NULL && !g_str_equal(config->node, service->node))
        || ha_world_node(round->world, service->node) == NULL
        || g_hash_table_contains(round->status->requests, service->node))
        return 0;
    /* The LRM of an older release does not report that its host goes down. It stops its VMs. */
    if (!lrm->host_goes_down && run != NULL)
        return ha_generation_none(run->guard) ? RESTART_WAIT_MS : 0;
    if (!lrm->host_goes_down && lrm->reports_shutdown)
        return RESTART_WAIT_MS;
    return g_str_equal(datacenter->shutdown_policy, "freeze")
               ? HA_FROZEN_UNLIMITED
               : (int64_t)datacenter->reboot_wait_s * 1000;
}

void
service_thaw(HaRound *round, HaService *service)
{
    if (g_hash_table_contains(round->status->requests, service->node)
        && service->maintenance_node == NULL)
        service->maintenance_node = g_strdup(service->node);
    /* From here on it is like any VM of an offline node: fenced, proven dead, and recovered. */
    service_set(round, service, HA_STATE_STARTED, NULL, NULL, -1);
}

/* For a VM with local disks, the recovery chooses the node with the newest copy instead. */
static bool
relocates_as_requested(HaRound *round, HaService *service)
{
    const HaConfig *config = round_config(round, service->sid);
    g_autofree char *target = g_strdup(service->command_node);

    if (target == NULL || config->run != NULL || config->copies != NULL
        || !round_online(round, target) || !round_can_host(round, service, target))
        return false;
    service_set(round, service, HA_STATE_RECOVERY, NULL, NULL, -1);
    service_recover_to(round, service, target);
    return true;
}

bool
service_leaves_offline_freeze(HaRound *round, HaService *service)
{
    if (ha_world_online(round->world, service->node)
        || round_request(round, service->sid) != HA_REQUEST_STARTED)
        return false;
    /* A request to migrate or relocate it says that it is not to wait. */
    int64_t wait_ms = service->command_node != NULL ? 0 : ha_frozen_wait_ms(round, service);
    if (wait_ms == HA_FROZEN_UNLIMITED
        || (wait_ms > 0 && !round_offline_for(round, service->node, wait_ms)))
        return false;
    if (wait_ms > 0)
        round_report(round, service->sid, "%s has not returned within %d s", service->node,
                     (int)(wait_ms / 1000));
    if (!relocates_as_requested(round, service))
        service_thaw(round, service);
    return true;
}
