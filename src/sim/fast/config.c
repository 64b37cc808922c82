#include <stdarg.h>
#include "sim/fast/fast_priv.h"
#include "ha/core/model/shutdown_mode.h"

/* Faults that are a change of the configuration, as administrators make it: each needs a majority.
 */

HaConfig *
fault_guest(guint vmid, const char *node, bool managed)
{
    HaConfig *config = g_new0(HaConfig, 1);

    config->sid = g_strdup_printf("vm:%u", vmid);
    config->type = g_strdup("vm");
    config->node = g_strdup(node);
    config->state = HA_REQUEST_STARTED;
    config->failback = true;
    config->max_restart = config->max_relocate = 1;
    config->version = 1;
    config->unmanaged = !managed;
    config->has_static = config->has_dynamic = true;
    config->max_cpu = 1 + vmid % 4;
    config->max_mem = (1 + vmid % 3) * 1073741824.0;
    config->cpu = config->max_cpu / 3;
    config->mem = config->max_mem / 2;
    return config;
}

HaConfig *
fault_managed(Fast *fast, State *state, guint what)
{
    g_autofree char *sid = g_strdup_printf("vm:%u", 100 + what % fast->result->guests);
    return state_config(fast, state, sid);
}

void
fault_command(State *state, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    g_ptr_array_add(state_commands(state), g_strdup_vprintf(format, arguments));
    va_end(arguments);
}

static bool
edit_request(Fast *fast, State *state, gpointer data)
{
    const FaultPlan *plan = data;
    HaConfig *config = fault_managed(fast, state, plan->host);
    guint wish = plan->what % 6;

    if (config == NULL || config->unmanaged)
        return false;
    if (wish == 0)
        config->state = HA_REQUEST_STOPPED;
    else if (wish <= 2)
        config->state = HA_REQUEST_STARTED;
    else if (wish == 3)
        fault_command(state, "stop %s 30", config->sid);
    else
        fault_command(state, "%s %s %s", wish == 4 ? "relocate" : "migrate", config->sid,
                      fault_node(fast, plan->what / 6));
    if (wish <= 2)
        state->world.resources_version++;
    return true;
}

void
begin_request(Fast *fast, Host *host, const FaultPlan *plan)
{
    cfs_edit(fast, edit_request, (gpointer)plan);
}

static char *
by_hand_sid(Fast *fast, const FaultPlan *plan)
{
    return g_strdup_printf("vm:%u", 200 + plan->what % 50);
}

static bool
edit_by_hand(Fast *fast, State *state, gpointer data)
{
    const FaultPlan *plan = data;
    g_autofree char *sid = by_hand_sid(fast, plan);

    if (g_hash_table_contains(state->world.configs, sid))
        return false;
    state_add_config(fast, state,
                     fault_guest(200 + plan->what % 50, fault_node(fast, plan->host), false));
    state->world.resources_version++;
    return true;
}

void
begin_by_hand(Fast *fast, Host *host, const FaultPlan *plan)
{
    g_autofree char *sid = by_hand_sid(fast, plan);

    if (cfs_edit(fast, edit_by_hand, (gpointer)plan))
        guest_start_by_hand(host, sid);
}

static bool
edit_managed(Fast *fast, State *state, gpointer data)
{
    HaConfig *config = state_config(fast, state, data);

    if (config == NULL || !config->unmanaged)
        return false;
    config->unmanaged = false;
    config->state = HA_REQUEST_STARTED;
    state->world.resources_version++;
    return true;
}

void
end_by_hand(Fast *fast, Host *host, const FaultPlan *plan)
{
    g_autofree char *sid = by_hand_sid(fast, plan);
    cfs_edit(fast, edit_managed, sid);
}

static bool
edit_resource(Fast *fast, State *state, gpointer data)
{
    const FaultPlan *plan = data;
    HaConfig *config = fault_managed(fast, state, plan->what);

    if (config == NULL || config->unmanaged)
        return false;
    if (fault_bit(plan->what, 20))
        config->unmanaged = true;
    else
        config->state = fault_bit(plan->what, 21) ? HA_REQUEST_IGNORED : HA_REQUEST_DISABLED;
    g_hash_table_remove(fast->owed, config->sid); /* whoever takes it out has taken it over */
    state->world.resources_version++;
    return true;
}

static bool
edit_resource_back(Fast *fast, State *state, gpointer data)
{
    const FaultPlan *plan = data;
    HaConfig *config = fault_managed(fast, state, plan->what);

    if (config == NULL)
        return false;
    config->unmanaged = false;
    config->state = HA_REQUEST_STARTED;
    config->max_relocate = plan->what % 3;
    state->world.resources_version++;
    return true;
}

void
begin_resources(Fast *fast, Host *host, const FaultPlan *plan)
{
    cfs_edit(fast, edit_resource, (gpointer)plan);
}

void
end_resources(Fast *fast, Host *host, const FaultPlan *plan)
{
    cfs_edit(fast, edit_resource_back, (gpointer)plan);
}

static void
add_names(Fast *fast, GString *text, const char *key, guint what, bool nodes)
{
    guint most = nodes ? fast->count : fast->result->guests;
    guint count = 0;

    for (guint i = 0; i < most; i++) {
        if (!fault_bit(what, i) && !(count == 0 && i + 1 == most))
            continue;
        if (nodes)
            g_string_append_printf(text, "%s%s:%u", count == 0 ? key : ",", fast->hosts[i]->name,
                                   what >> 8 & 3);
        else
            g_string_append_printf(text, "%svm:%u", count == 0 ? key : ",", 100 + i);
        count++;
    }
    g_string_append_c(text, '\n');
}

/* Up to two rules of random kind; contradictions are the core's to sort out. */
static bool
edit_rules(Fast *fast, State *state, gpointer data)
{
    const FaultPlan *plan = data;
    GString *text = g_string_new(NULL);

    for (guint i = 0; i < 1 + plan->what % 2; i++) {
        guint dice = fault_mix(plan->what, i, 7);
        bool node_rule = fault_bit(dice, 0);
        g_string_append_printf(text, "%s-affinity: rule%u\n", node_rule ? "node" : "resource", i);
        add_names(fast, text, "\tresources ", fault_mix(dice, 1, 1) & fault_mix(dice, 1, 2), false);
        if (node_rule) {
            add_names(fast, text, "\tnodes ", fault_mix(dice, 2, 1), true);
            g_string_append_printf(text, "\tstrict %u\n", dice >> 1 & 1);
        } else {
            g_string_append_printf(text, "\taffinity %s\n",
                                   fault_bit(dice, 1) ? "positive" : "negative");
        }
        g_string_append_c(text, '\n');
    }
    state->world.rules_text = fast_keep(fast, g_string_free(text, FALSE), g_free);
    state->world.rules_version++;
    return true;
}

static bool
edit_combined_rules(Fast *fast, State *state, gpointer data)
{
    state->world.rules_text = (char *)combined_draw(fast, ((const FaultPlan *)data)->what);
    state->world.rules_version++;
    return true;
}

static bool
edit_no_rules(Fast *fast, State *state, gpointer data)
{
    state->world.rules_text = NULL;
    state->world.rules_version++;
    return true;
}

void
begin_rules(Fast *fast, Host *host, const FaultPlan *plan)
{
    cfs_edit(fast, fast->combined != NULL ? edit_combined_rules : edit_rules, (gpointer)plan);
}

void
end_rules(Fast *fast, Host *host, const FaultPlan *plan)
{
    if (fast->combined == NULL)
        cfs_edit(fast, edit_no_rules, NULL);
}

static bool
edit_options(Fast *fast, State *state, gpointer data)
{
    static const char *const modes[] = { "basic", "static", "dynamic" };
    static const char *const policies[] = { "conditional", "freeze", "failover", "migrate" };
    const FaultPlan *plan = data;
    HaDatacenter *options = ha_datacenter_new(fast->profile);

    fast_keep(fast, options, (GDestroyNotify)ha_datacenter_free);
    ha_datacenter_set(options, "crs", "ha", modes[plan->what % 3]);
    ha_datacenter_set(options, "ha", "shutdown_policy", policies[plan->what / 3 % 4]);
    options->tolerance_s = state->world.datacenter->tolerance_s;
    options->rebalance_on_start = fault_bit(plan->what, 20);
    options->auto_rebalance = fault_bit(plan->what, 21);
    options->max_workers = 1 + (int)(plan->what >> 22) % 6;
    state->world.datacenter = options;
    return true;
}

void
begin_options(Fast *fast, Host *host, const FaultPlan *plan)
{
    cfs_edit(fast, edit_options, (gpointer)plan);
}

static bool
edit_maintenance(Fast *fast, State *state, gpointer data)
{
    const FaultPlan *plan = data;

    fault_command(state, "enable-node-maintenance %s", fault_node(fast, plan->host));
    return true;
}

static bool
edit_maintenance_end(Fast *fast, State *state, gpointer data)
{
    const FaultPlan *plan = data;

    fault_command(state, "disable-node-maintenance %s", fault_node(fast, plan->host));
    return true;
}

void
begin_maintenance(Fast *fast, Host *host, const FaultPlan *plan)
{
    cfs_edit(fast, edit_maintenance, (gpointer)plan);
}

/* An administrator tries until there is quorum. */
void
end_maintenance(Fast *fast, Host *host, const FaultPlan *plan)
{
    check_disturbed(fast, FAST_HOSTS);
    if (!cfs_edit(fast, edit_maintenance_end, (gpointer)plan))
        fault_end_later(fast, host, plan);
}

static bool
edit_disarm(Fast *fast, State *state, gpointer data)
{
    const FaultPlan *plan = data;

    fault_command(state, "disarm-ha %s", fault_bit(plan->what, 0) ? "freeze" : "ignore");
    if ((plan->what >> 2) % 4 == 1)
        fault_command(state, "disarm-ha " HA_DISARM_SHUTDOWN);
    return true;
}

static bool
edit_arm(Fast *fast, State *state, gpointer data)
{
    fault_command(state, "arm-ha");
    return true;
}

void
begin_disarm(Fast *fast, Host *host, const FaultPlan *plan)
{
    cfs_edit(fast, edit_disarm, (gpointer)plan);
}

void
end_disarm(Fast *fast, Host *host, const FaultPlan *plan)
{
    check_disturbed(fast, FAST_HOSTS);
    if (!cfs_edit(fast, edit_arm, NULL))
        fault_end_later(fast, host, plan);
}
