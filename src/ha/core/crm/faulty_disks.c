#include "ha/core/crm/crm_priv.h"

/* Recovers a VM from a replica although its node is online: its disks there are lost or old, or it
 * does not start there (G8). */

/* (nullable): its configuration, if it has local disks on its node that no task is working on */
static const HaConfig *
idle_config(HaRound *round, const HaService *service)
{
    const HaConfig *config = round_config(round, service->sid);

    return config != NULL && config->copies != NULL
                   && (!ha_config_is_locked(config)
                       || ha_config_backup_hangs(config, service->node))
                   && g_strcmp0(config->node, service->node) == 0
                   && ha_world_online(round->world, service->node)
               ? config
               : NULL;
}

bool
service_leaves_faulty_disks(HaRound *round, HaService *service)
{
    const HaConfig *config = idle_config(round, service);

    if (config == NULL || config->disks.fault == NULL) {
        return false;
    }
    const char *newest = round_best_copy(round, service);
    bool has_newer =
        newest != NULL && ha_copies_compare(config->copies, NULL, newest, service->node) > 0;
    if (config->run != NULL && g_str_equal(config->run->node, service->node)) {
        if (!service->running || !ha_config_leaves(config, service->node) || !has_newer
            || round_copy_hold(round, service, newest, NULL) != HA_HOLD_NONE) {
            return false;
        }
        round_report(round, service->sid, "stopping it on %s, to recover it from a replica: %s",
                     service->node, config->disks.fault);
        service_set(round, service, HA_STATE_REQUEST_STOP, NULL, NULL, 0);
        return true;
    }
    /* A8: an administrator may be working on disks that are missing or replaced, so a VM that is to
     * stay stopped leaves only disks that are known to be older. */
    bool gains = has_newer && g_hash_table_contains(config->copies, service->node);
    if (round_request(round, service->sid) != HA_REQUEST_STARTED && !gains) {
        return false;
    }
    round_report(round, service->sid, "cannot use its disks on %s: %s", service->node,
                 config->disks.fault);
    service_set(round, service, HA_STATE_RECOVERY, NULL, NULL, -1);
    return true;
}

bool
service_leaves_failed_starts(HaRound *round, HaService *service)
{
    const HaConfig *config = idle_config(round, service);

    if (config == NULL || config->run != NULL || config->lock != NULL) {
        return false;
    }
    const char *node = round_untried_copy(round, service);
    if (node == NULL || !ha_copies_lossless(config->copies, node)) {
        return false;
    }
    round_report(round, service->sid,
                 "can neither start on %s nor migrate: using its replica on %s", service->node,
                 node);
    service_set(round, service, HA_STATE_RECOVERY, NULL, NULL, -1);
    service_recover_to(round, service, node);
    return true;
}
