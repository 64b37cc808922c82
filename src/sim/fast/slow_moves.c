#include "sim/fast/fast_priv.h"

/* A5: a host loses its power while the others migrate VMs with much memory. */

enum { CRASH_AFTER_MS = 6000, START_MS = 8000 };

/* With one slot, a single migration on each survivor fills it. */
static bool
edit_migrations(Fast *fast, State *state, gpointer data)
{
    const Host *victim = data;
    HaDatacenter *options = ha_datacenter_copy(state->world.datacenter);

    options->max_workers = 1;
    state->world.datacenter = fast_keep(fast, options, (GDestroyNotify)ha_datacenter_free);
    for (guint i = 0; i < fast->alive->len; i++) {
        const Qemu *qemu = fast->alive->pdata[i];
        guint next = (qemu->host->index + 1) % fast->count;

        next = next == victim->index ? (next + 1) % fast->count : next;
        if (qemu->host != victim) {
            fault_command(state, "migrate %s %s", qemu->sid, fast->hosts[next]->name);
        }
    }
    return true;
}

static void
check_recovered_first(Fast *fast, Host *victim, uint64_t number, gpointer data)
{
    if (!check_is_undisturbed(fast, 1)) {
        return;
    }
    g_autoptr(GPtrArray) sids = q_sorted_keys(fast->committed->world.configs);
    for (guint i = 0; i < sids->len; i++) {
        fast->result->checks++;
        if (check_running(fast, sids->pdata[i]) == NULL) {
            fast_violate(fast, 31, "%s of %s waits behind migrations (A5)",
                         (const char *)sids->pdata[i], victim->name);
        }
    }
}

static void
crash(Fast *fast, Host *host, uint64_t end_ms, gpointer data)
{
    if (host->power && fast->now_ms < (int64_t)end_ms) {
        host_power_off(host, "crash");
        fast_at(fast, fast->now_ms + (2L * fast->timing.lapse_ms) + START_MS, host, -1,
                check_recovered_first, 0, NULL, NULL);
    }
}

void
begin_slow_moves(Fast *fast, Host *host, const FaultPlan *plan)
{
    fast->slow_moves++;
    cfs_edit(fast, edit_migrations, host);
    fast_at(fast, fast->now_ms + CRASH_AFTER_MS, host, -1, crash,
            (uint64_t)(fast->now_ms + plan->lasts_ms), NULL, NULL);
}

void
end_slow_moves(Fast *fast, Host *host, const FaultPlan *plan)
{
    fast->slow_moves--;
    host_switch_on(host);
    /* The migrations that are queued follow one by one. */
    fast->late_ms = MAX(fast->late_ms, fast->now_ms + (7000L * fast->result->guests));
}
