#include <string.h>
#include "base/string_list.h"
#include "sim/fast/fast_priv.h"

/*
 * Faults that are a change of files by hand: of services and guests, of manager_status, of
 * commands. Each comes if there is a majority to write it, and is taken back as soon as there is
 * one.
 */

typedef bool (*Edit)(Fast *fast, State *state, gpointer plan);

static HaConfig *
guest_of(Fast *fast, State *state, const FaultPlan *plan)
{
    return fault_managed(fast, state, plan->host);
}

/* ------------------------------------------------------------------ guests */

static bool
lock(Fast *fast, State *state, gpointer data)
{
    static const char *const locks[] = { "backup", "snapshot", "migrate", "create", "rollback" };
    const FaultPlan *plan = data;
    HaConfig *config = guest_of(fast, state, plan);

    q_string_replace(&config->lock, locks[plan->what % G_N_ELEMENTS(locks)]);
    config->version++;
    return true;
}

static bool
unlock(Fast *fast, State *state, gpointer data)
{
    HaConfig *config = guest_of(fast, state, data);

    g_clear_pointer(&config->lock, g_free);
    config->version++;
    return true;
}

static bool
destroy(Fast *fast, State *state, gpointer data)
{
    HaConfig *config = guest_of(fast, state, data);

    if (migrate_of(state, config->sid) != NULL)
        return false;
    g_clear_pointer(&config->node, g_free);
    config->version++;
    return true;
}

/* From a backup, somewhere; where it still runs, it belongs there. */
static bool
restore(Fast *fast, State *state, gpointer data)
{
    const FaultPlan *plan = data;
    HaConfig *config = guest_of(fast, state, plan);

    if (config->node != NULL)
        return true;
    config->node = g_strdup(config->run != NULL ? config->run->node : fault_node(fast, plan->what));
    config->version++;
    return true;
}

/* On its node alone; some others have copies, of different age, and one of them is in doubt. */
static bool
make_local(Fast *fast, State *state, gpointer data)
{
    static const int64_t losses[] = { HA_LOSS_AUTO, HA_LOSS_UNLIMITED, 30 };
    const FaultPlan *plan = data;
    HaConfig *config = guest_of(fast, state, plan);

    if (config->copies != NULL)
        return false;
    config->copies = ha_copies_new();
    config->max_loss_s = losses[plan->what % G_N_ELEMENTS(losses)];
    for (guint i = 0; i < fast->count; i++) {
        guint dice = fault_mix(plan->what, i, 11);
        const char *node = fast->hosts[i]->name;
        if (dice % 3 == 0 || g_strcmp0(node, config->node) == 0)
            continue;
        ha_copies_add(config->copies, node, fast->now_ms / 1000 - (dice >> 8) % 120, 60);
        if (dice % 7 == 0)
            ha_copies_doubt(config->copies, node, "copied while it was written");
    }
    return true;
}

static bool
make_shared(Fast *fast, State *state, gpointer data)
{
    HaConfig *config = guest_of(fast, state, data);

    g_clear_pointer(&config->copies, g_hash_table_unref);
    return true;
}

/* S34: true of each that was on a node that is off now, and nobody says it of another. */
static bool
state_dead(Fast *fast, State *state, gpointer data)
{
    g_autoptr(GPtrArray) sids = q_sorted_keys(state->world.configs);

    for (guint i = 0; i < sids->len; i++) {
        const HaConfig *config = g_hash_table_lookup(state->world.configs, sids->pdata[i]);
        for (guint h = 0; config->run != NULL && h < fast->count; h++) {
            const Host *host = fast->hosts[h];
            if (!host->power && g_str_equal(host->name, config->run->node)
                && fast->now_ms - host->powered_ms > fast->timing.under_way_ms)
                state_config(fast, state, config->sid)->run->stated_dead = true;
        }
    }
    return true;
}

/* ------------------------------------------------------------------ services */

/* It waits for one with a lower number only: `ha-manager set` refuses loops. */
static bool
change_settings(Fast *fast, State *state, gpointer data)
{
    static const int tries[] = { 0, 1, 3, 10 };
    const FaultPlan *plan = data;
    HaConfig *config = guest_of(fast, state, plan);
    guint number = ha_sid_vmid(config->sid) - 100;

    config->max_restart = tries[plan->what % 4];
    config->max_relocate = tries[plan->what / 4 % 4];
    config->failback = fault_bit(plan->what, 8);
    config->order = (int)(plan->what >> 9 & 3);
    config->up_s = (int)(plan->what >> 11 & 3);
    if (fault_bit(plan->what, 13))
        guest_add_probe(fast, config);
    g_clear_pointer(&config->depends, g_strfreev);
    if (fault_bit(plan->what, 14) && number > 0) {
        config->depends = g_new0(char *, 2);
        config->depends[0] = g_strdup_printf("vm:%u", 100 + (plan->what >> 15) % number);
    }
    state->world.resources_version++;
    return true;
}

static bool
default_settings(Fast *fast, State *state, gpointer data)
{
    HaConfig *config = guest_of(fast, state, data);

    config->max_restart = config->max_relocate = 1;
    config->failback = true;
    config->order = config->up_s = 0;
    g_clear_pointer(&config->depends, g_strfreev);
    g_clear_pointer(&config->probe, ha_probe_free);
    state->world.resources_version++;
    return true;
}

static bool
fall_sick(Fast *fast, State *state, gpointer data)
{
    HaConfig *config = guest_of(fast, state, data);

    guest_add_probe(fast, config);
    g_hash_table_add(fast->sick, g_strdup(config->sid));
    state->world.resources_version++;
    return true;
}

static bool
get_well(Fast *fast, State *state, gpointer data)
{
    g_hash_table_remove(fast->sick, guest_of(fast, state, data)->sid);
    return true;
}

/* The legacy form of a rule; the managers write a rule for it once all nodes are new enough. */
static bool
add_group(Fast *fast, State *state, gpointer data)
{
    const FaultPlan *plan = data;

    state->world.groups_text = fast_keep(
        fast,
        g_strdup_printf("group: g\n\tnodes %s:%u,%s\n\trestricted %d\n\tnofailback %d\n\n",
                        fault_node(fast, plan->what), plan->what >> 4 & 3,
                        fault_node(fast, plan->what + 1), fault_bit(plan->what, 6),
                        fault_bit(plan->what, 7)),
        g_free);
    state->world.groups_version++;
    q_string_replace(&guest_of(fast, state, plan)->group, "g");
    state->world.resources_version++;
    return true;
}

static bool
remove_group(Fast *fast, State *state, gpointer data)
{
    g_clear_pointer(&guest_of(fast, state, data)->group, g_free);
    state->world.groups_text = state->world.rules_text = NULL;
    state->world.groups_version++;
    state->world.rules_version++;
    state->world.resources_version++;
    return true;
}

/* ------------------------------------------------------------------ what managers write */

static bool
spoil_status(Fast *fast, State *state, gpointer data)
{
    const FaultPlan *plan = data;

    state_set_status(state, ha_status_new());
    state->damaged = fault_bit(plan->what, 0);
    return true;
}

static bool
remove_status(Fast *fast, State *state, gpointer data)
{
    if (state->damaged)
        state_set_status(state, ha_status_new());
    state->damaged = false;
    return true;
}

/* Some of them mean a service or a node that is not there, or nothing at all. */
static bool
add_commands(Fast *fast, State *state, gpointer data)
{
    static const char *const words[] = { "migrate",     "relocate", "stop",
                                         "accept-loss", "arm-ha",   "disable-node-maintenance",
                                         "crm" };
    const FaultPlan *plan = data;

    for (guint i = 0; i < 1 + plan->what % 5; i++) {
        guint dice = fault_mix(plan->what, i, 13);
        const char *word = words[dice % G_N_ELEMENTS(words)];
        guint vmid = 100 + (dice >> 4) % (fast->result->guests + 1);
        const char *node = dice >> 12 & 7 ? fault_node(fast, dice >> 16) : "nowhere";
        if (g_str_equal(word, "migrate") || g_str_equal(word, "relocate"))
            fault_command(state, "%s vm:%u %s", word, vmid, node);
        else if (g_str_equal(word, "stop"))
            fault_command(state, "stop vm:%u %u", vmid, dice >> 16 & 15);
        else if (g_str_equal(word, "accept-loss"))
            fault_command(state, "accept-loss vm:%u", vmid);
        else if (g_str_equal(word, "disable-node-maintenance"))
            fault_command(state, "%s %s", word, node);
        else
            fault_command(state, "%s", word);
    }
    return true;
}

/* ------------------------------------------------------------------ all of them */

/* clang-format off */
static const struct {
    Edit begin, end;
} edits[FAULT_END] = {
    [FAULT_LOCK]     = { lock, unlock },
    [FAULT_GONE]     = { destroy, restore },
    [FAULT_SETTINGS] = { change_settings, default_settings },
    [FAULT_SICK]     = { fall_sick, get_well },
    [FAULT_COPIES]   = { make_local, make_shared },
    [FAULT_STATUS]   = { spoil_status, remove_status },
    [FAULT_GROUPS]   = { add_group, remove_group },
    [FAULT_COMMANDS] = { add_commands, NULL },
    [FAULT_STATED]   = { state_dead, NULL },
};
/* clang-format on */

void
begin_file(Fast *fast, Host *host, const FaultPlan *plan)
{
    if (cfs_edit(fast, edits[plan->kind].begin, (gpointer)plan))
        fast_say(fast, host, "by hand: %s, %u", fast_fault_name(plan->kind), plan->what);
}

void
end_file(Fast *fast, Host *host, const FaultPlan *plan)
{
    check_disturbed(fast, FAST_HOSTS);
    if (cfs_edit(fast, edits[plan->kind].end, (gpointer)plan))
        fast_say(fast, host, "by hand: %s is over", fast_fault_name(plan->kind));
    else
        fault_end_later(fast, host, plan);
}
