#include "sim/fast/fast_priv.h"

/* S61: the tolerance changes while leases are held. This is what ha/host_times.c does. */

static HaTiming
timing_with(const Fast *fast, int tolerance_s)
{
    HaTiming timing = fast->first_timing;
    HaTimingFacts facts = { .nodes = timing.nodes,
                            .granularity_ms = timing.granularity_ms,
                            .standstill_ms = timing.standstill_ms,
                            .tolerance_ms = tolerance_s * 1000 };

    if (tolerance_s > 0 && !ha_timing(timing.profile, &facts, &timing, NULL)) {
        g_assert_not_reached();
    }
    return timing;
}

static HaTiming
configured(const Seat *seat)
{
    const State *state = seat->host->visible;
    int least_s = seat->proc == PROC_LRMD ? seat->host->least_tolerance_s : 0;
    HaTiming timing =
        timing_with(seat->fast, state != NULL ? state->world.datacenter->tolerance_s : 0);

    return timing.local_end_ms >= least_s * 1000 ? timing : timing_with(seat->fast, least_s);
}

static HaTiming
wanted(const Seat *seat)
{
    HaTiming timing = configured(seat);

    if (seat->proc == PROC_LRMD) {
        ha_timing_fit_device(&timing, seat->host->device_ms, timing.granularity_ms);
    }
    return timing;
}

/* ------------------------------------------------------------------ the holder */

void
times_configure(Seat *seat)
{
    seat->timing = wanted(seat);
    if (seat->proc == PROC_LRMD) {
        seat->host->device_wish_ms = seat->host->device_ms;
    }
}

HaTime
times_adopt(Seat *seat, const HaLeaseView *lease)
{
    seat->timing = configured(seat);
    return ha_retime_adopt(&seat->retime, &seat->timing, lease, seat->host->file_deadline,
                           host_now(seat->host));
}

void
times_step(Seat *seat)
{
    Host *host = seat->host;
    const Keep *keep = &seat->lease;
    HaLeaseTimes request;

    if (keep->state != KEEP_HELD || !keep->any_heard || host->visible == NULL) {
        return;
    }
    HaTiming target = wanted(seat);
    HaRetimeInput input = {
        .now = host_now(host),
        .generation = keep->generation,
        .heard = keep->heard,
        .record = g_hash_table_lookup(host->visible->world.leases, keep->name),
        .wanted = &target,
        .guards = seat->proc == PROC_LRMD,
    };
    if (ha_retime_step(&seat->retime, &seat->timing, &input, &request)) {
        Op *op = op_new(host, seat->proc, OP_TIMES);

        op->lease = g_strdup(keep->name);
        op->generation = keep->generation;
        op->times = request;
        op_send(op);
    }
    if (input.guards) {
        host->device_wish_ms = ha_retime_device_ms(&seat->timing, &target);
    }
}

HaTime
times_block_deadline(const Host *host, HaTime deadline)
{
    const Seat *seat = &host->lrm_seat;

    return ha_time_after(deadline, MAX(wanted(seat).fires_ms - seat->timing.fires_ms, 0));
}

bool
times_set_device(Host *host, int device_ms)
{
    int late_ms = host->fast->timing.granularity_ms;

    if (device_ms == 0 || device_ms == host->device_ms || host->device_deaf > 0
        || !watchdog_may_set_device(host->watchdog, device_ms, late_ms, host_now(host))) {
        return false;
    }
    host->device_ms = device_ms;
    watchdog_set_device(host->watchdog, device_ms, late_ms);
    return true;
}

/* ------------------------------------------------------------------ the record */

/* 36: inequality (1) holds between each open deadline and the L that a voter may use. */
void
times_check_deadline(Host *host, const HaLeaseView *lease, const Promise *promise)
{
    Fast *fast = host->fast;
    const HaTiming *t = &fast->timing;
    const Truth *truth = g_hash_table_lookup(fast->truths, &promise->owner);

    if (promise->extended || truth == NULL || lease == NULL || lease->state != HA_LEASE_HELD
        || ha_generation_compare(lease->generation, promise->owner) != 0) {
        return;
    }
    double left_ms = (double)(promise->deadline.raw_ms - host_now(host).raw_ms) / host->raw_rate;
    int64_t harmless_ms = fast->now_ms + (int64_t)left_ms + t->standstill_ms + t->under_way_ms;
    int64_t lapses_ms =
        truth->s_ms + ((int64_t)lease->times.lapse_ms * (1000 - t->rate_permille) / 1000);

    fast->result->checks++;
    if (harmless_ms > lapses_ms + 5) {
        fast_violate(fast, 36, "the lease of %s may expire %d ms before its watchdog stops it",
                     host->name, (int)(harmless_ms - lapses_ms));
    }
}

bool
times_apply(Fast *fast, Op *op, State *state)
{
    const HaLeaseView *found = g_hash_table_lookup(state->world.leases, op->lease);
    Host *host = op->host;

    if (!apply_holds(&state->world, op->lease, op->generation)
        || found->times.serial != op->times.serial) {
        return false;
    }
    HaLeaseView *lease = state_lease(fast, state, op->lease);
    uint32_t serial = lease->times.serial;
    lease->times = op->times;
    lease->times.serial = serial + 1;
    fast_say(fast, host, "%s: K %d, W %d, L %d ms", op->lease, op->times.hold_ms,
             op->times.fires_ms, op->times.lapse_ms);
    for (guint i = 0; host->power && i < host->promises->len; i++) {
        times_check_deadline(host, lease, &g_array_index(host->promises, Promise, i));
    }
    return true;
}

/* ------------------------------------------------------------------ the fault */

static void
widen_bounds(Fast *fast, int tolerance_s)
{
    HaTiming timing = timing_with(fast, tolerance_s);
    HaTiming *bounds = &fast->timing;

    bounds->local_end_ms = MAX(bounds->local_end_ms, timing.local_end_ms);
    bounds->fires_ms = MAX(bounds->fires_ms, timing.fires_ms);
    bounds->lapse_ms = MAX(bounds->lapse_ms, timing.lapse_ms);
}

static bool
edit_tolerance(Fast *fast, State *state, gpointer data)
{
    HaDatacenter *options = ha_datacenter_copy(state->world.datacenter);

    options->tolerance_s = GPOINTER_TO_INT(data);
    state->world.datacenter = fast_keep(fast, options, (GDestroyNotify)ha_datacenter_free);
    widen_bounds(fast, options->tolerance_s);
    return true;
}

/* From below the least K to four times as much; 0 removes the setting. */
static gpointer
draw_tolerance(guint dice)
{
    static const int seconds[] = { 0, 0, 1, 6, 9, 12, 16, 16 };

    return GINT_TO_POINTER(seconds[dice % G_N_ELEMENTS(seconds)]);
}

static bool
is_for_one_host(const FaultPlan *plan)
{
    return fault_bit(plan->what, 16) && fault_bit(plan->what, 17);
}

void
begin_times(Fast *fast, Host *host, const FaultPlan *plan)
{
    if (is_for_one_host(plan)) {
        host->least_tolerance_s = GPOINTER_TO_INT(draw_tolerance(plan->what));
        widen_bounds(fast, host->least_tolerance_s);
    } else {
        cfs_edit(fast, edit_tolerance, draw_tolerance(plan->what));
    }
}

void
end_times(Fast *fast, Host *host, const FaultPlan *plan)
{
    if (is_for_one_host(plan)) {
        host->least_tolerance_s = 0;
    } else {
        cfs_edit(fast, edit_tolerance, draw_tolerance(plan->what >> 8));
    }
}
