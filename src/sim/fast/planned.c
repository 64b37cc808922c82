#include "base/sorted.h"
#include "ha/core/placement/planned_move.h"
#include "sim/fast/fast_priv.h"

/*
 * Planned moves (invariant 54): a migration that the CRM begins by itself, of a VM that runs, fits
 * into the free memory of its target, and neither meets a lock nor cancels a backup (A5).
 */

enum { PLANNED_MOVES = 54 };

static const Qemu *
process_on(Fast *fast, const char *sid, const char *node)
{
    for (guint i = 0; i < fast->alive->len; i++) {
        const Qemu *qemu = fast->alive->pdata[i];

        if (qemu->continued && g_str_equal(qemu->sid, sid)
            && g_strcmp0(qemu->host->name, node) == 0) {
            return qemu;
        }
    }
    return NULL;
}

void
planned_set_free_memory(Host *host, double bytes)
{
    Fast *fast = host->fast;
    HaFreeMemory *memory = &host->node->free_memory;

    check_unquiet(fast, (bytes >= 0) - ha_free_memory_is_known(memory));
    ha_free_memory_clear(memory);
    if (bytes < 0) {
        return;
    }
    *memory = (HaFreeMemory){ g_hash_table_new(NULL, NULL), bytes };
    for (guint i = 0; i < fast->alive->len; i++) {
        const Qemu *qemu = fast->alive->pdata[i];

        if (qemu->host == host && qemu->continued) {
            g_hash_table_add(memory->vmids, GUINT_TO_POINTER(ha_sid_vmid(qemu->sid)));
        }
    }
}

static bool
works(Host *master, const HaService *service)
{
    const HaConfig *config = ha_world_config(&master->visible->world, service->sid);

    return config != NULL && config->run != NULL && !ha_config_leaves(config, service->node)
           && process_on(master->fast, service->sid, service->node) != NULL;
}

static bool
is_planned(Host *master, const HaService *service)
{
    return service->state == HA_STATE_MIGRATE && works(master, service)
           && (service->own_move != NULL || g_strcmp0(service->options, HA_MOVE_OPTIONAL) == 0);
}

static void
check_memory(Host *master, const HaService *const *services, const HaService *moved)
{
    const HaNode *target = g_hash_table_lookup(master->nodes, moved->target);
    double bytes = 0;

    if (!ha_free_memory_is_known(&target->free_memory)
        || ha_world_host_goes_down(&master->visible->world, moved->node)) {
        return;
    }
    for (guint i = 0; services[i] != NULL; i++) {
        const HaService *service = services[i];
        bool comes = is_planned(master, service) && g_str_equal(service->target, target->name);
        bool has_come = service->state == HA_STATE_STARTED && works(master, service)
                        && g_str_equal(service->node, target->name);

        if ((comes || has_come)
            && !ha_free_memory_includes(&target->free_memory, ha_sid_vmid(service->sid))) {
            bytes += ha_world_config(&master->visible->world, service->sid)->max_mem;
        }
    }
    if (bytes > target->free_memory.bytes) {
        fast_violate(master->fast, PLANNED_MOVES,
                     "%s is migrated to %s, which has no memory for it", moved->sid, target->name);
    }
}

static void
check_lock(Host *master, const HaStatus *status, const HaService *moved)
{
    const HaWorld *world = &master->visible->world;
    const HaConfig *config = ha_world_config(world, moved->sid);
    bool is_urgent = ha_world_goes_down(world, moved->node)
                     || ha_config_lacks_uplink(config, moved->node)
                     || ha_status_reset(status, moved->node) != HA_RESET_NONE;

    if (config->lock != NULL && !(is_urgent && g_str_equal(config->lock, "backup"))) {
        fast_violate(master->fast, PLANNED_MOVES, "%s is migrated despite its lock '%s'",
                     moved->sid, config->lock);
    }
}

void
planned_check_commit(Host *master, const HaCommit *commit)
{
    const HaStatus *before = master->visible->world.status;

    if (commit->status == NULL || before == NULL) {
        return;
    }
    g_autofree const HaService **services = q_sorted_values(commit->status->services);
    for (guint i = 0; services[i] != NULL; i++) {
        const HaService *old = ha_status_service(before, services[i]->sid);

        if (is_planned(master, services[i]) && old != NULL
            && g_strcmp0(old->uid, services[i]->uid) != 0) {
            master->fast->result->checks++;
            check_memory(master, services, services[i]);
            check_lock(master, commit->status, services[i]);
        }
    }
}
