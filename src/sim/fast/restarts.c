#include "sim/fast/fast_priv.h"

/*
 * Several daemons of a host are restarted together. They are stopped in one drawn order and started
 * in another. As with systemd, none starts before all have exited.
 */

enum {
    STEP_MS = 20,
    QUIET_MS = 10000, /* without a fault before the restart */
    CHECK_MS = 10000, /* after it */
};

typedef struct {
    guint what;
    guint boots;
    uint64_t fault_events;
    guint count;
    ProcKind procs[PROCS];
    GPtrArray *running; /* Qemu: they must not notice */
} Restart;

static void
restart_free(gpointer data)
{
    Restart *restart = data;

    g_ptr_array_unref(restart->running);
    g_free(restart);
}

static void
shuffle(Restart *restart, guint dice)
{
    for (guint i = restart->count; i > 1; i--) {
        guint other = fault_mix(restart->what, i, dice) % i;
        ProcKind proc = restart->procs[other];

        restart->procs[other] = restart->procs[i - 1];
        restart->procs[i - 1] = proc;
    }
}

static bool
is_same_boot(const Host *host, const Restart *restart)
{
    return host->power && host->boots == restart->boots;
}

/* A VM that was migrated meanwhile has left its gate in order. */
static const char *
interruption(const Qemu *qemu)
{
    if (!qemu->host->power || !g_str_equal(qemu->boot, qemu->host->boot)) {
        return "was reset with its host";
    }
    if (!ha_generation_none(qemu->frozen_in)) {
        return "was suspended";
    }
    return !qemu->alive && !qemu->paused && g_hash_table_contains(qemu->host->ending, qemu->gate)
               ? "was killed"
               : NULL;
}

/* 46 (A4): in a cluster without other faults, no VM notices a restart of daemons. */
static void
check_unnoticed(Fast *fast, Host *host, uint64_t number, gpointer data)
{
    const Restart *restart = data;

    for (guint i = 0; i < restart->running->len && fast->fault_events == restart->fault_events;
         i++) {
        const Qemu *qemu = restart->running->pdata[i];
        const char *what = interruption(qemu);

        fast->result->checks++;
        if (what != NULL) {
            fast_violate(fast, 46, "%s on %s %s, though only daemons of %s were restarted",
                         qemu->sid, qemu->host->name, what, host->name);
        }
    }
}

/* As cfsd reports when a node that has announced a restart is overdue. */
static void
end_restarting(Fast *fast, Host *host, uint64_t number, gpointer data)
{
    for (guint i = 0; i < fast->count; i++) {
        Host *other = fast->hosts[i];
        const HaNode *node = other->visible ? g_hash_table_lookup(other->nodes, host->name) : NULL;

        if (node != NULL && node->restarting) {
            host_reset_nodes(other);
            host_step_soon(other, PROC_CRMD);
        }
    }
}

static void
start_next(Fast *fast, Host *host, uint64_t index, gpointer data)
{
    const Restart *restart = data;

    if (index == restart->count || !is_same_boot(host, restart)) {
        host->restarts--;
        host->restarted_ms = fast->now_ms;
        fast_at(fast, fast->now_ms + CHECK_MS, host, -1, check_unnoticed, 0, data, NULL);
        fast_at(fast, fast->now_ms + CHECK_MS, host, -1, end_restarting, 0, NULL, NULL);
        return;
    }
    ProcKind proc = restart->procs[index];
    host->kept_down[proc] = false;
    if (!host->procs[proc].alive && !host->going_down && host->masked[proc] == 0) {
        check_disturbed(fast, host->index);
        proc_start(host, proc);
    }
    fast_at(fast, fast->now_ms + fast_dice(fast, 1, 3L * STEP_MS), host, -1, start_next, index + 1,
            data, NULL);
}

/* A daemon that hangs is killed, as after its unit's timeout. */
static void
stop_daemon(Host *host, ProcKind proc)
{
    host->kept_down[proc] = true;
    if (proc == PROC_CRMD || proc == PROC_LRMD) {
        proc_leave(host, proc);
    }
    if (!host->leaving[proc]) {
        proc_kill(host, proc, 0);
    }
}

static bool
is_any_leaving(const Host *host, const Restart *restart, guint count)
{
    for (guint i = 0; i < count; i++) {
        if (host->procs[restart->procs[i]].alive && host->leaving[restart->procs[i]]
            && !host->going_down) {
            return true;
        }
    }
    return false;
}

/* About every other stop waits for the earlier ones. */
static void
stop_next(Fast *fast, Host *host, uint64_t index, gpointer data)
{
    Restart *restart = data;
    bool waits = index == restart->count || fault_bit(restart->what, 8 + index);

    if (is_same_boot(host, restart) && waits && is_any_leaving(host, restart, index)) {
        fast_at(fast, fast->now_ms + STEP_MS, host, -1, stop_next, index, data, NULL);
    } else if (index == restart->count || !is_same_boot(host, restart) || host->going_down) {
        shuffle(restart, 2);
        start_next(fast, host, 0, data);
    } else {
        stop_daemon(host, restart->procs[index]);
        fast_at(fast, fast->now_ms + fast_dice(fast, 1, STEP_MS), host, -1, stop_next, index + 1,
                data, NULL);
    }
}

static bool
is_healthy(const Host *host)
{
    for (int proc = 0; proc < PROCS; proc++) {
        if (!proc_runs(host, (ProcKind)proc) || host->leaving[proc]) {
            return false;
        }
    }
    return host->quorate && host->stalled == 0 && host->device_taken == 0 && !host->going_down
           && host->note->vms->len == 0;
}

static bool
is_quiet(const Fast *fast)
{
    for (guint i = 0; i < fast->count; i++) {
        if (!is_healthy(fast->hosts[i])) {
            return false;
        }
    }
    return fast->unquiet == 0 && fast->now_ms - fast->disturbed_ms > QUIET_MS;
}

void
begin_restarts(Fast *fast, Host *host, const FaultPlan *plan)
{
    if (!host_runs(host) || host->going_down || host->restarts > 0) {
        return;
    }
    Restart *restart = fast_keep(fast, g_new0(Restart, 1), restart_free);
    *restart = (Restart){ .what = plan->what,
                          .boots = host->boots,
                          .fault_events = fast->fault_events,
                          .running = g_ptr_array_new() };
    for (guint proc = 0; proc < PROCS; proc++) {
        if (fault_mix(plan->what, proc, 0) % 3 != 0) {
            restart->procs[restart->count++] = (ProcKind)proc;
        }
    }
    for (guint i = 0; i < fast->alive->len && is_quiet(fast); i++) {
        Qemu *qemu = fast->alive->pdata[i];

        if (qemu->continued && ha_generation_none(qemu->frozen_in)) {
            g_ptr_array_add(restart->running, qemu);
        }
    }
    fast_say(fast, host, "%u daemons are restarted together", restart->count);
    host->restarts++;
    shuffle(restart, 1);
    stop_next(fast, host, 0, restart);
}

/* What cfsd reports as `restarting`. */
bool
restarts_are_recent(const Host *host)
{
    return host->power
           && (host->restarts > 0
               || (host->restarted_ms > 0 && host->fast->now_ms - host->restarted_ms < CHECK_MS));
}
