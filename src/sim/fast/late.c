#include "sim/fast/fast_priv.h"

/*
 * A3: a VM crashes while something that its start needs is late. The managers know of a missing
 * bridge or storage. They know nothing of a hook script that fails.
 */
typedef enum { LATE_BRIDGE, LATE_BRIDGE_HERE, LATE_STORAGE, LATE_HOOK, LATE_KINDS } LateKind;

enum { HOOK_MAX_MS = 50000, START_MS = 10000 };

static LateKind
kind_of(const FaultPlan *plan)
{
    return plan->what % LATE_KINDS;
}

static char *
sid_of(const Fast *fast, const FaultPlan *plan)
{
    return g_strdup_printf("vm:%u", 100 + (plan->host % fast->result->guests));
}

static bool
lacks_bridge(const Host *host, const char *sid)
{
    return host->no_bridge[ha_sid_vmid(sid) % FAST_BRIDGES] > 0;
}

bool
late_fails_start(const Host *host, const char *sid)
{
    return lacks_bridge(host, sid) || host->fast->now_ms < host->fast->hook_fails_ms;
}

static bool
edit_obstacles(Fast *fast, State *state, gpointer data)
{
    g_autoptr(GPtrArray) sids = q_sorted_keys(state->world.configs);

    for (guint i = 0; i < sids->len; i++) {
        HaConfig *config = state_config(fast, state, sids->pdata[i]);

        g_clear_pointer(&config->obstacles, g_hash_table_unref);
        for (guint h = 0; h < fast->count; h++) {
            const char *why = lacks_bridge(fast->hosts[h], config->sid) ? "no bridge" : NULL;

            ha_obstacles_add(&config->obstacles, fast->hosts[h]->name, why, NULL, NULL);
        }
    }
    return true;
}

static bool
is_committed(const Fast *fast)
{
    g_autofree const HaConfig **configs = q_sorted_values(fast->committed->world.configs);

    for (guint i = 0; configs[i] != NULL; i++) {
        for (guint h = 0; h < fast->count; h++) {
            if ((ha_obstacles_at(configs[i]->obstacles, fast->hosts[h]->name)->start != NULL)
                != lacks_bridge(fast->hosts[h], configs[i]->sid)) {
                return false;
            }
        }
    }
    return true;
}

/* Repeats until a majority has stored it. */
static void
publish(Fast *fast, Host *host, uint64_t number, gpointer data)
{
    if (number > 0 && is_committed(fast)) {
        return;
    }
    check_disturbed(fast, FAST_HOSTS);
    cfs_edit(fast, edit_obstacles, NULL);
    fast_at(fast, fast->now_ms + 1000, host, -1, publish, 1, NULL, NULL);
}

/* @events: fault_events if nothing else has happened */
static void
check_runs(Fast *fast, Host *host, uint64_t events, gpointer data)
{
    g_autofree char *sid = sid_of(fast, data);

    if (!check_is_undisturbed(fast, events)) {
        return;
    }
    fast->result->checks++;
    if (check_running(fast, sid) == NULL) {
        fast_violate(fast, 31, "%s does not run, though what it lacked is there (A3)", sid);
    }
}

/* The bridge of LATE_BRIDGE_HERE is missing where the VM runs at first. */
static void
count_bridges(Fast *fast, const FaultPlan *plan, const Host *only, int more)
{
    g_autofree char *sid = sid_of(fast, plan);

    for (guint i = 0; i < fast->count; i++) {
        if (only == NULL || only == fast->hosts[i]) {
            fast->hosts[i]->no_bridge[ha_sid_vmid(sid) % FAST_BRIDGES] += more;
        }
    }
    /* A node looks for its bridges every two seconds. */
    fast_at(fast, fast->now_ms + (fault_mix(plan->what, 1, 1) % 2000), NULL, -1, publish, 0, NULL,
            NULL);
}

static void
return_bridge(Fast *fast, Host *host, uint64_t number, gpointer plan)
{
    count_bridges(fast, plan, host, -1);
}

void
begin_late(Fast *fast, Host *host, const FaultPlan *plan)
{
    g_autofree char *sid = sid_of(fast, plan);
    Qemu *qemu = check_running(fast, sid);

    switch (kind_of(plan)) {
    case LATE_BRIDGE_HERE:
        host = qemu != NULL ? qemu->host : host;
        count_bridges(fast, plan, host, 1);
        fast_at(fast, fast->now_ms + plan->lasts_ms, host, -1, return_bridge, 0, (gpointer)plan,
                NULL);
        fast_at(fast, fast->now_ms + (2L * START_MS), NULL, -1, check_runs, 1, (gpointer)plan,
                NULL);
        break;
    case LATE_BRIDGE:
        count_bridges(fast, plan, NULL, 1);
        break;
    case LATE_STORAGE:
        for (guint i = 0; i < fast->count; i++) {
            storage_lose(fast, fast->hosts[i], ha_sid_vmid(sid) % FAST_STORAGES);
        }
        break;
    default:
        fast->hook_fails_ms = fast->now_ms + MIN(plan->lasts_ms, HOOK_MAX_MS);
    }
    fast_say(fast, host, "%s lacks something of kind %d", sid, kind_of(plan));
    if (qemu != NULL && qemu->alive && host_runs(qemu->host)) {
        guest_die(qemu, true);
        host_step_soon(qemu->host, PROC_LRMD);
    }
}

void
end_late(Fast *fast, Host *host, const FaultPlan *plan)
{
    g_autofree char *sid = sid_of(fast, plan);
    int64_t due_ms = fast->now_ms + START_MS;

    if (kind_of(plan) == LATE_BRIDGE) {
        count_bridges(fast, plan, NULL, -1);
    } else if (kind_of(plan) == LATE_STORAGE) {
        for (guint i = 0; i < fast->count; i++) {
            storage_return(fast, fast->hosts[i], ha_sid_vmid(sid) % FAST_STORAGES);
        }
    } else if (kind_of(plan) == LATE_HOOK) {
        due_ms = MAX(due_ms, plan->at_ms + HA_ERROR_AFTER_MS + (2L * START_MS));
    }
    fast_at(fast, due_ms, NULL, -1, check_runs, 2, (gpointer)plan, NULL);
}
