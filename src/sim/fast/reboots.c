#include "sim/fast/availability.h"

/*
 * A reboot or power-off as under systemd, which waits for the LRM without a limit. The node may be
 * in maintenance, may have a VM that cannot leave, and may never return.
 */

enum {
    BIT_POWEROFF,
    BIT_MAINTENANCE,
    BIT_PINNED,
    BIT_LOCAL_DISKS,
    BIT_REPLICA,
    BIT_POWER_CUT, /* in the middle of the shutdown */
    POLICY_SHIFT = 8,
    REBOOT_MS = 10000,
};

static bool
in_maintenance(const FaultPlan *plan)
{
    return fault_bit(plan->what, BIT_MAINTENANCE);
}

static HaConfig *
first_vm_on(Fast *fast, State *state, const char *node)
{
    g_autofree const HaConfig **configs = q_sorted_values(state->world.configs);

    for (guint i = 0; configs[i] != NULL; i++) {
        if (g_strcmp0(configs[i]->node, node) == 0 && migrate_of(state, configs[i]->sid) == NULL)
            return state_config(fast, state, configs[i]->sid);
    }
    return NULL;
}

static void
bind_vm(Fast *fast, State *state, const FaultPlan *plan)
{
    const char *node = fault_node(fast, plan->host);
    HaConfig *config = first_vm_on(fast, state, node);

    if (config == NULL)
        return;
    if (fault_bit(plan->what, BIT_LOCAL_DISKS) && config->copies == NULL) {
        config->copies = ha_copies_new();
        config->max_loss_s = 5;
        if (fault_bit(plan->what, BIT_REPLICA) && fast->count > 1)
            ha_copies_add(config->copies, fault_node(fast, plan->host + 1), fast->now_ms / 1000,
                          60);
    } else if (fault_bit(plan->what, BIT_PINNED) && fast->combined == NULL) {
        state->world.rules_text = fast_keep(
            fast,
            g_strdup_printf("node-affinity: pin\n\tresources %s\n\tnodes %s\n\tstrict 1\n",
                            config->sid, node),
            g_free);
        state->world.rules_version++;
    }
}

static bool
prepare(Fast *fast, State *state, gpointer data)
{
    static const char *const policies[] = { "conditional", "freeze", "failover", "migrate" };
    const FaultPlan *plan = data;
    HaDatacenter *options = ha_datacenter_copy(state->world.datacenter);

    fast_keep(fast, options, (GDestroyNotify)ha_datacenter_free);
    ha_datacenter_set(options, "ha", "shutdown_policy", policies[plan->what >> POLICY_SHIFT & 3]);
    ha_datacenter_set(options, "ha", "reboot_wait", "40");
    state->world.datacenter = options;
    bind_vm(fast, state, plan);
    if (in_maintenance(plan))
        fault_command(state, "enable-node-maintenance %s", fault_node(fast, plan->host));
    return true;
}

static void
cut_power(Fast *fast, Host *host, uint64_t boots, gpointer data)
{
    if (host->power && host->boots == boots)
        host_power_off(host, "crash");
}

static void
boot_when_off(Fast *fast, Host *host, uint64_t boots, gpointer data)
{
    if (host->boots != boots || (host->power && !host->going_down))
        return;
    if (host_runs(host) && !host->procs[PROC_LRMD].alive)
        host_power_off(host, "shutdown"); /* also if its LRM was killed */
    if (host->power || fast->now_ms - host->powered_ms < REBOOT_MS)
        fast_at(fast, fast->now_ms + 1000, host, -1, boot_when_off, boots, NULL, NULL);
    else
        host_switch_on(host);
}

static void
go_down(Fast *fast, Host *host, uint64_t number, gpointer data)
{
    const FaultPlan *plan = data;

    if (!host->power || host->going_down)
        return;
    host->waits_for_lrm = true;
    host_shut_down(host,
                   fault_bit(plan->what, BIT_POWEROFF) ? HA_SHUTDOWN_POWEROFF : HA_SHUTDOWN_REBOOT);
    host->waits_for_lrm = false;
    if (!host->going_down)
        return;
    fast->fault_events++; /* other faults may have begun since this one was drawn */
    host->is_lost = plan->kind == FAULT_NO_RETURN;
    if (fault_bit(plan->what, BIT_POWER_CUT) && host->is_lost)
        fast_at(fast, fast->now_ms + fault_mix(plan->what, 1, 17) % 1000, host, -1, cut_power,
                host->boots, NULL, NULL);
    boot_when_off(fast, host, host->boots, NULL);
}

void
begin_planned_reboot(Fast *fast, Host *host, const FaultPlan *plan)
{
    cfs_edit(fast, prepare, (gpointer)plan);
    fast_at(fast, fast->now_ms + 50 + fault_mix(plan->what, 0, 17) % 3000, host, -1, go_down, 0,
            (gpointer)plan, NULL);
}

void
end_planned_reboot(Fast *fast, Host *host, const FaultPlan *plan)
{
    if (in_maintenance(plan))
        end_maintenance(fast, host, plan);
}
