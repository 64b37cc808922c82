#include "sim/fast/availability.h"

/* Faults, carried out: what each kind does to the world, and how it ends. */

typedef struct {
    void (*begin)(Fast *fast, Host *host, const FaultPlan *plan);
    void (*end)(Fast *fast, Host *host, const FaultPlan *plan); /* NULL: it ends by itself */
    bool lasting; /* everything is slow or uncertain while it is on: no bound holds */
} FaultKind;

bool
fault_bit(guint what, guint index)
{
    return what >> (index % 32) & 1;
}

/* A second drawing from the same dice: the links of a host pair, the bytes of a text. */
guint
fault_mix(guint what, guint a, guint b)
{
    uint64_t x = ((uint64_t)what << 32) ^ (a * 0x9e3779b9u) ^ ((uint64_t)b << 17);

    x ^= x >> 29;
    x *= 0xbf58476d1ce4e5b9u;
    x ^= x >> 32;
    return (guint)x;
}

const char *
fault_node(Fast *fast, guint what)
{
    return fast->hosts[what % fast->count]->name;
}

/* ------------------------------------------------------------------ power, time */

static void
begin_crash(Fast *fast, Host *host, const FaultPlan *plan)
{
    if (host->power)
        host_power_off(host, "crash");
}

static void
end_crash(Fast *fast, Host *host, const FaultPlan *plan)
{
    host_switch_on(host);
}

/* Where hosts have failure domains, every other crash is that of a whole domain. */
static bool
crashes_with(const Host *other, const Host *host, const FaultPlan *plan)
{
    return other == host
           || (host->node->domain != NULL && fault_bit(plan->what, 0)
               && g_strcmp0(host->node->domain, other->node->domain) == 0);
}

static void
begin_power_cut(Fast *fast, Host *host, const FaultPlan *plan)
{
    for (guint i = 0; i < fast->count; i++) {
        if (crashes_with(fast->hosts[i], host, plan))
            begin_crash(fast, fast->hosts[i], plan);
    }
}

static void
end_power_cut(Fast *fast, Host *host, const FaultPlan *plan)
{
    for (guint i = 0; i < fast->count; i++) {
        if (crashes_with(fast->hosts[i], host, plan))
            end_crash(fast, fast->hosts[i], plan);
    }
}

static void
begin_blackout(Fast *fast, Host *host, const FaultPlan *plan)
{
    for (guint i = 0; i < fast->count; i++)
        begin_crash(fast, fast->hosts[i], plan);
}

static void
later_on(Fast *fast, Host *host, uint64_t number, gpointer data)
{
    end_crash(fast, host, NULL);
}

static void
end_blackout(Fast *fast, Host *host, const FaultPlan *plan)
{
    for (guint i = 0; i < fast->count; i++)
        fast_at(fast, fast->now_ms + fault_mix(plan->what, i, 0) % 5000, fast->hosts[i], -1,
                later_on, 0, NULL, NULL);
}

static void
begin_freeze(Fast *fast, Host *host, const FaultPlan *plan)
{
    if (host->power)
        host_freeze(host);
}

static void
end_freeze(Fast *fast, Host *host, const FaultPlan *plan)
{
    host_thaw(host); /* nothing to do if it was reset meanwhile */
}

static void
begin_reboot(Fast *fast, Host *host, const FaultPlan *plan)
{
    if (host->power)
        host_shut_down(host, fault_bit(plan->what, 0) ? HA_SHUTDOWN_REBOOT : HA_SHUTDOWN_POWEROFF);
}

static void
begin_clock_rate(Fast *fast, Host *host, const FaultPlan *plan)
{
    /* The oscillator errs by half a percent; what NTP makes of it by much more (S24). */
    double raw = 1 + ((int)(fault_mix(plan->what, 1, 0) % 101) - 50) / 10000.0;
    double slewed = 1 + ((int)(fault_mix(plan->what, 2, 0) % 161) - 80) / 1000.0;

    host_set_rates(host, raw, raw * slewed);
}

static void
end_clock_rate(Fast *fast, Host *host, const FaultPlan *plan)
{
    host_set_rates(host, host->base_rate, host->base_rate);
}

static void
begin_clock_jump(Fast *fast, Host *host, const FaultPlan *plan)
{
    host->wall_offset_s = (int64_t)(plan->what % 172800) - 86400;
}

static void
end_clock_jump(Fast *fast, Host *host, const FaultPlan *plan)
{
    host->wall_offset_s = 0;
}

/* ------------------------------------------------------------------ links */

static guint
side_mask(Fast *fast, const FaultPlan *plan)
{
    guint all = fast->count < 32 ? (1u << fast->count) - 1 : ~0u;
    guint side = plan->what & all;

    return side == 0 || side == all ? 1u << (plan->host % fast->count) : side;
}

/* Of the link between two hosts: 0-1, 0-2, … 1-2, … */
static guint
pair_number(Fast *fast, guint a, guint b)
{
    guint low = MIN(a, b), high = MAX(a, b);

    return low * fast->count - low * (low + 1) / 2 + high - low - 1;
}

/* Whether the link @from -> @to is among those that @plan cuts. */
static bool
cuts(Fast *fast, const FaultPlan *plan, guint from, guint to)
{
    guint own = plan->host % fast->count;
    guint side = side_mask(fast, plan);

    switch (plan->kind) {
    case FAULT_PARTITION:
        return fault_bit(side, from) != fault_bit(side, to);
    case FAULT_ONE_WAY: /* all that it says, or to some */
        return from == own && (fault_bit(plan->what, 31) || fault_bit(side, to));
    case FAULT_PARTIAL: /* one link, or each with one chance in three */
        if (fault_bit(plan->what, 31))
            return (from == own && to == (own + 1 + plan->what % (fast->count - 1)) % fast->count)
                   || (to == own
                       && from == (own + 1 + plan->what % (fast->count - 1)) % fast->count);
        return fault_mix(plan->what, MIN(from, to), MAX(from, to)) % 3 == 0;
    case FAULT_LINKS:
        return pair_number(fast, from, to) < 32
               && fault_bit(plan->what, pair_number(fast, from, to));
    case FAULT_FLAP:
        return from == own || to == own;
    default:
        return false;
    }
}

static void
cut_links(Fast *fast, const FaultPlan *plan, int more)
{
    for (guint from = 0; from < fast->count; from++) {
        for (guint to = 0; to < fast->count; to++) {
            if (from != to && cuts(fast, plan, from, to))
                net_link(fast, from, to, more);
        }
    }
    check_disturbed(fast, FAST_HOSTS);
    if (more > 0) {
        net_form_soon(fast, fast->timing.membership_ms);
    } else {
        net_unstall(fast);
        net_form_soon(fast, fast_dice(fast, 700, 1100));
    }
}

static void
begin_cut(Fast *fast, Host *host, const FaultPlan *plan)
{
    fast_say(fast, host, "%s, %u", fast_fault_name(plan->kind), plan->what);
    cut_links(fast, plan, 1);
}

static void
end_cut(Fast *fast, Host *host, const FaultPlan *plan)
{
    fast_say(fast, host, "%s is over", fast_fault_name(plan->kind));
    cut_links(fast, plan, -1);
}

/* @number counts down: odd is cut. */
static void
flap(Fast *fast, Host *host, uint64_t number, gpointer data)
{
    const FaultPlan *plan = data;

    cut_links(fast, plan, number % 2 == 1 ? 1 : -1);
    fast_say(fast, host, "links %s", number % 2 == 1 ? "away" : "back");
    if (number > 0)
        fast_at(fast, fast->now_ms + 300 + fault_mix(plan->what, (guint)number, 1) % 5000, host, -1,
                flap, number - 1, data, NULL);
}

static void
begin_flap(Fast *fast, Host *host, const FaultPlan *plan)
{
    flap(fast, host, 3 + 2 * (plan->what % 3), (gpointer)plan);
}

/* ------------------------------------------------------------------ daemons, disks, tasks */

static void
end_stop(Fast *fast, Host *host, uint64_t number, gpointer data)
{
    ProcKind proc = number % PROCS;

    if (host->procs[proc].alive && host->procs[proc].life == number / PROCS)
        proc_continue(host, proc);
}

static void
begin_stop(Fast *fast, Host *host, const FaultPlan *plan)
{
    ProcKind proc = plan->what % PROCS;

    if (!host->power || !host->procs[proc].alive)
        return;
    fast_at(fast, fast->now_ms + plan->lasts_ms, host, -1, end_stop,
            host->procs[proc].life * PROCS + proc, NULL, NULL);
    proc_stop(host, proc);
}

static void
end_stall(Fast *fast, Host *host, uint64_t life, gpointer data)
{
    if (host->procs[PROC_LRMD].alive && host->procs[PROC_LRMD].life == life)
        host_stall(host, -1);
}

static void
begin_stall(Fast *fast, Host *host, const FaultPlan *plan)
{
    if (!host->power || !host->procs[PROC_LRMD].alive)
        return;
    fast_at(fast, fast->now_ms + plan->lasts_ms, host, -1, end_stall, host->procs[PROC_LRMD].life,
            NULL, NULL);
    host_stall(host, 1);
}

/* Sometimes it does not come back for long: its database is checked, its start fails. */
static void
begin_kill(Fast *fast, Host *host, const FaultPlan *plan)
{
    int64_t restart_ms = fault_bit(plan->what, 30) && fault_bit(plan->what, 29)
                             ? MIN(plan->lasts_ms, 12000)
                             : 100 + fault_mix(plan->what, 3, 0) % 900;

    if (host->power)
        proc_kill(host, plan->what % PROCS, restart_ms);
}

static void
begin_restart(Fast *fast, Host *host, const FaultPlan *plan)
{
    if (host->power && !host->going_down)
        proc_leave(host, fault_bit(plan->what, 0) ? PROC_LRMD : PROC_CRMD);
}

static void
begin_slow_disk(Fast *fast, Host *host, const FaultPlan *plan)
{
    host->disk_ms = 20 + plan->what % 1500;
}

static void
end_slow_disk(Fast *fast, Host *host, const FaultPlan *plan)
{
    host->disk_ms = host->usual_disk_ms;
}

/* Faults of these kinds may overlap: each counts. */
static int *
counter(Fast *fast, Host *host, FastFault kind)
{
    return kind == FAULT_LOSS         ? &fast->losing
           : kind == FAULT_SLOW_TASKS ? &host->slow_tasks
                                      : &fast->fence_slow;
}

static void
begin_counted(Fast *fast, Host *host, const FaultPlan *plan)
{
    ++*counter(fast, host, plan->kind);
}

static void
end_counted(Fast *fast, Host *host, const FaultPlan *plan)
{
    --*counter(fast, host, plan->kind);
}

static void
count_full_disk(Fast *fast, Host *host, const FaultPlan *plan, int more)
{
    if (!fault_bit(plan->what, 0)) {
        host->disk_stuck += more;
        return;
    }
    host->cannot_write += more;
    host->cannot_write_ms = fast->now_ms;
    for (guint i = 0; i < fast->count; i++) {
        if (fast->hosts[i]->visible != NULL)
            host_reset_nodes(fast->hosts[i]);
    }
}

static void
begin_full_disk(Fast *fast, Host *host, const FaultPlan *plan)
{
    count_full_disk(fast, host, plan, 1);
}

static void
end_full_disk(Fast *fast, Host *host, const FaultPlan *plan)
{
    count_full_disk(fast, host, plan, -1);
}

static double *
failing(Fast *fast, FastFault kind)
{
    return kind == FAULT_BAD_STARTS  ? &fast->start_fails
           : kind == FAULT_BAD_STOPS ? &fast->stop_fails
           : kind == FAULT_BAD_FENCE ? &fast->fence_fails
                                     : &fast->move_fails;
}

static void
begin_failing(Fast *fast, Host *host, const FaultPlan *plan)
{
    *failing(fast, plan->kind) = 0.7;
}

static void
end_failing(Fast *fast, Host *host, const FaultPlan *plan)
{
    *failing(fast, plan->kind) = 0;
}

static void
begin_guest_end(Fast *fast, Host *host, const FaultPlan *plan)
{
    if (fast->alive->len == 0)
        return;
    Qemu *qemu = fast->alive->pdata[plan->what % fast->alive->len];
    if (!host_runs(qemu->host))
        return;
    fast_say(fast, qemu->host, "%s ends by itself", qemu->sid);
    g_hash_table_remove(fast->lost_since, qemu->sid); /* it ran: its absence begins now */
    guest_die(qemu, true);
    host_step_soon(qemu->host, PROC_LRMD);
}

static void
begin_storage(Fast *fast, Host *host, const FaultPlan *plan)
{
    storage_lose(fast, host, plan->what % FAST_STORAGES);
}

static void
end_storage(Fast *fast, Host *host, const FaultPlan *plan)
{
    storage_return(fast, host, plan->what % FAST_STORAGES);
}

/* Somebody else has it, or its module is gone; where it already runs it may stop to hear us. */
static void
begin_watchdog(Fast *fast, Host *host, const FaultPlan *plan)
{
    fast_say(fast, host, "its watchdog cannot be opened%s",
             fault_bit(plan->what, 0) ? ", nor fed" : "");
    host->device_taken++;
    host->device_deaf += fault_bit(plan->what, 0);
    check_disturbed(fast, host->index);
}

static void
end_watchdog(Fast *fast, Host *host, const FaultPlan *plan)
{
    fast_say(fast, host, "its watchdog can be opened again");
    host->device_taken--;
    host->device_deaf -= fault_bit(plan->what, 0);
    host->device_back_ms = fast->now_ms;
    check_disturbed(fast, host->index);
}

static ProcKind
masked_proc(const FaultPlan *plan)
{
    return fault_bit(plan->what, 0) ? PROC_LRMD : PROC_CRMD;
}

static void
boot_anew(Fast *fast, Host *host, uint64_t boots, gpointer data)
{
    if (!host->power || host->boots != boots)
        return;
    host_power_off(host, "boots anew");
    fast_at(fast, fast->now_ms + 10000, host, -1, later_on, 0, NULL, NULL);
}

/* Switched off by an administrator, or it does not start any more: not after a boot either, which
 * may come soon. */
static void
begin_masked(Fast *fast, Host *host, const FaultPlan *plan)
{
    ProcKind proc = masked_proc(plan);

    host->masked[proc]++;
    check_disturbed(fast, host->index);
    if (!host->power || host->going_down)
        return;
    if (fault_bit(plan->what, 4))
        fast_at(fast, fast->now_ms + 1000 + fault_mix(plan->what, 4, 0) % 20000, host, -1,
                boot_anew, host->boots, NULL, NULL);
    if (fault_bit(plan->what, 1))
        proc_leave(host, proc);
    else
        proc_kill(host, proc, 0);
}

static void
end_masked(Fast *fast, Host *host, const FaultPlan *plan)
{
    ProcKind proc = masked_proc(plan);

    check_disturbed(fast, host->index);
    if (--host->masked[proc] == 0 && host->power && !host->going_down && !host->procs[proc].alive)
        proc_start(host, proc);
}

/* @number: how often it still dies. */
static void
die_again(Fast *fast, Host *host, uint64_t number, gpointer data)
{
    const FaultPlan *plan = data;
    g_autofree char *sid = g_strdup_printf("vm:%u", 100 + plan->host % fast->result->guests);

    for (guint i = fast->alive->len; i-- > 0;) {
        Qemu *qemu = fast->alive->pdata[i];
        if (!g_str_equal(qemu->sid, sid) || !qemu->continued || qemu->paused
            || !host_runs(qemu->host))
            continue;
        fast_say(fast, qemu->host, "%s dies again", sid);
        check_disturbed(fast, FAST_HOSTS);
        guest_die(qemu, true);
        host_step_soon(qemu->host, PROC_LRMD);
    }
    if (number > 0)
        fast_at(fast, fast->now_ms + 200 + fault_mix(plan->what, (guint)number, 5) % 4000, host, -1,
                die_again, number - 1, data, NULL);
}

static void
begin_dying(Fast *fast, Host *host, const FaultPlan *plan)
{
    die_again(fast, host, 2 + plan->what % 12, (gpointer)plan);
}

/* What the managers know of a node's size and load: little is left there, or nobody measures. */
static void
set_figures(Fast *fast, Host *host, double cpu, double mem, bool known)
{
    host->node->max_mem = (known ? 64 : 4) * 1073741824.0;
    host->node->cpu = cpu;
    host->node->mem = mem;
    host->node->has_capacity = known || cpu > 1;
    for (guint i = 0; i < fast->count; i++) {
        if (fast->hosts[i]->visible != NULL)
            host_reset_nodes(fast->hosts[i]);
    }
}

static void
begin_figures(Fast *fast, Host *host, const FaultPlan *plan)
{
    guint cores = plan->what % 16;
    planned_set_free_memory(host, fault_bit(plan->what, 9) ? cores % 4 * 1073741824.0 : -1);
    set_figures(fast, host, cores, cores * 4294967296.0, fault_bit(plan->what, 8));
}

static void
end_figures(Fast *fast, Host *host, const FaultPlan *plan)
{
    planned_set_free_memory(host, -1);
    set_figures(fast, host, 0, 0, true);
}

/* ------------------------------------------------------------------ nodes (S4) */

/* No lease, no record, no guest's configuration, in no view: nothing hangs on it. */
static bool
edit_remove_node(Fast *fast, State *state, gpointer data)
{
    Host *host = data;
    g_autofree char *name = ha_agent_lease(host->name);
    const HaLeaseView *lease = g_hash_table_lookup(state->world.leases, name);
    const Ring *ring = net_open(fast);
    GHashTableIter iter;
    gpointer value;

    if (host->power || !net_is_member(state, host->index) || net_members(state) <= 3 || ring == NULL
        || ring->member[host->index] || (lease != NULL && lease->state != HA_LEASE_FREE))
        return false;
    g_hash_table_iter_init(&iter, state->world.configs); /* any: the order does not matter */
    while (g_hash_table_iter_next(&iter, NULL, &value)) {
        const HaConfig *config = value;
        if (g_strcmp0(config->node, host->name) == 0
            || (config->run != NULL && g_str_equal(config->run->node, host->name)))
            return false;
    }
    state->members &= ~(1u << host->index);
    return true;
}

static bool
edit_add_node(Fast *fast, State *state, gpointer data)
{
    Host *host = data;
    const Ring *ring = net_open(fast);

    /* A majority of the new configuration, too. */
    if (ring == NULL || 2 * ring->size <= net_members(state) + 1)
        return false;
    state->members |= 1u << host->index;
    return true;
}

static void
remove_node(Fast *fast, Host *host, uint64_t number, gpointer data)
{
    if (host->power || number == 0)
        return;
    if (cfs_edit(fast, edit_remove_node, host)) {
        fast_say(fast, host, "removed from the cluster");
        check_disturbed(fast, FAST_HOSTS);
        return;
    }
    fast_at(fast, fast->now_ms + 1000, host, -1, remove_node, number - 1, NULL, NULL);
}

static void
begin_nodes(Fast *fast, Host *host, const FaultPlan *plan)
{
    begin_crash(fast, host, plan);
    fast_at(fast, fast->now_ms + 3000, host, -1, remove_node, (uint64_t)plan->lasts_ms / 1000, NULL,
            NULL);
}

static void
end_nodes(Fast *fast, Host *host, const FaultPlan *plan)
{
    if (!net_is_member(fast->state, host->index) && !cfs_edit(fast, edit_add_node, host)) {
        fault_end_later(fast, host, plan);
        return;
    }
    end_crash(fast, host, plan);
}

/* ------------------------------------------------------------------ all kinds */

/* clang-format off */
static const FaultKind kinds[FAULT_END] = {
    [FAULT_CRASH]       = { begin_power_cut, end_power_cut, false },
    [FAULT_BLACKOUT]    = { begin_blackout, end_blackout, false },
    [FAULT_FREEZE]      = { begin_freeze, end_freeze, false },
    [FAULT_PARTITION]   = { begin_cut, end_cut, false },
    [FAULT_ONE_WAY]     = { begin_cut, end_cut, true },
    [FAULT_PARTIAL]     = { begin_cut, end_cut, true },
    [FAULT_LINKS]       = { begin_cut, end_cut, true },
    [FAULT_FLAP]        = { begin_flap, NULL, false },
    [FAULT_LOSS]        = { begin_counted, end_counted, true },
    [FAULT_STOP]        = { begin_stop, NULL, false },
    [FAULT_KILL]        = { begin_kill, NULL, false },
    [FAULT_RESTART]     = { begin_restart, NULL, false },
    [FAULT_REBOOT]      = { begin_reboot, end_crash, false },
    [FAULT_SLOW_DISK]   = { begin_slow_disk, end_slow_disk, true },
    [FAULT_FULL_DISK]   = { begin_full_disk, end_full_disk, true },
    [FAULT_CLOCK_RATE]  = { begin_clock_rate, end_clock_rate, false },
    [FAULT_CLOCK_JUMP]  = { begin_clock_jump, end_clock_jump, false },
    [FAULT_BAD_STARTS]  = { begin_failing, end_failing, true },
    [FAULT_BAD_STOPS]   = { begin_failing, end_failing, true },
    [FAULT_BAD_MOVES]   = { begin_failing, end_failing, true },
    [FAULT_SLOW_TASKS]  = { begin_counted, end_counted, true },
    [FAULT_SLOW_FENCE]  = { begin_counted, end_counted, false },
    [FAULT_BAD_FENCE]   = { begin_failing, end_failing, false },
    [FAULT_GUEST]       = { begin_guest_end, NULL, false },
    [FAULT_REQUEST]     = { begin_request, NULL, false },
    [FAULT_BY_HAND]     = { begin_by_hand, end_by_hand, false },
    [FAULT_RULES]       = { begin_rules, end_rules, false },
    [FAULT_RESOURCES]   = { begin_resources, end_resources, false },
    [FAULT_OPTIONS]     = { begin_options, NULL, false },
    [FAULT_NODES]       = { begin_nodes, end_nodes, false },
    [FAULT_MAINTENANCE] = { begin_maintenance, end_maintenance, false },
    [FAULT_DISARM]      = { begin_disarm, end_disarm, false },
    [FAULT_STORAGE]     = { begin_storage, end_storage, false },
    [FAULT_WATCHDOG]    = { begin_watchdog, end_watchdog, false },
    [FAULT_MASKED]      = { begin_masked, end_masked, false },
    [FAULT_DYING]       = { begin_dying, NULL, false },
    [FAULT_FIGURES]     = { begin_figures, end_figures, false },
    [FAULT_LOCK]        = { begin_file, end_file, false },
    [FAULT_GONE]        = { begin_file, end_file, false },
    [FAULT_SETTINGS]    = { begin_file, end_file, false },
    [FAULT_SICK]        = { begin_file, end_file, false },
    [FAULT_COPIES]      = { begin_file, end_file, false },
    [FAULT_STATUS]      = { begin_file, end_file, true },
    [FAULT_GROUPS]      = { begin_file, end_file, false },
    [FAULT_COMMANDS]    = { begin_file, NULL, false },
    [FAULT_STATED]      = { begin_file, NULL, false },
    [FAULT_STALL]       = { begin_stall, NULL, false },
    [FAULT_TIMES]       = { begin_times, end_times, false },
    [FAULT_OUTAGE]      = { begin_outage, end_outage, false },
    [FAULT_UPLINK]      = { begin_uplink, end_uplink, true },
    [FAULT_PLANNED_REBOOT] = { begin_planned_reboot, end_planned_reboot, false },
    [FAULT_NO_RETURN]   = { begin_planned_reboot, end_planned_reboot, false },
    [FAULT_LATE]        = { begin_late, end_late, true },
    [FAULT_SLOW_MOVES]  = { begin_slow_moves, end_slow_moves, true },
    [FAULT_UNKILLABLE]  = { begin_unkillable, end_unkillable, true },
    [FAULT_RESTARTS]    = { begin_restarts, NULL, false },
    [FAULT_GUEST_REBOOT]   = { begin_guest_reboot, NULL, false },
    [FAULT_GUEST_POWEROFF] = { begin_guest_poweroff, end_guest_poweroff, false },
    [FAULT_GUEST_PAUSE]    = { begin_guest_pause, NULL, false },
    [FAULT_REFUSAL]     = { begin_refusal, end_refusal, true },
};
/* clang-format on */

static void
end(Fast *fast, Host *host, uint64_t number, gpointer data)
{
    const FaultPlan *plan = data;

    fast->fault_events++;
    if (number == 0 && kinds[plan->kind].lasting)
        check_unquiet(fast, -1);
    kinds[plan->kind].end(fast, host, plan);
}

/* @number of an end that could not be carried out and is tried again: 1. */
void
fault_end_later(Fast *fast, Host *host, const FaultPlan *plan)
{
    fast_at(fast, fast->now_ms + 1000, host, -1, end, 1, (gpointer)plan, NULL);
}

void
fault_repeat_edit(Fast *fast, const FaultPlan *plan)
{
    const FaultKind *kind = &kinds[plan->kind];

    if (kind->end == end_file || kind->end == end_maintenance || kind->end == end_planned_reboot
        || kind->end == end_disarm || kind->end == end_nodes)
        kind->end(fast, fast->hosts[plan->host % fast->count], plan);
}

void
fault_begin(Fast *fast, Host *host, uint64_t number, gpointer data)
{
    const FaultPlan *plan = data;
    const FaultKind *kind = &kinds[plan->kind];

    fast->result->counts[plan->kind]++;
    fast->fault_events++;
    if (kind->lasting)
        check_unquiet(fast, 1);
    kind->begin(fast, host, plan);
    if (kind->end != NULL)
        fast_at(fast, fast->now_ms + plan->lasts_ms, host, -1, end, 0, data, NULL);
}
