#include "sim/fast/fast_priv.h"

/*
 * Suspension (S53 to S59): the steps that ha/suspend/freezer.c carries out on a real host, and
 * invariants 2 and 33 to 35 for them. A write that was not drained stays pending until its VM is
 * resumed, its socket is destroyed or its host is halted, and it arrives at the worst moment
 * without a block. So does a write in a connection that QEMU has closed, and some QEMUs get no CPU
 * time at all.
 */

typedef enum { DISK_LOCAL, DISK_QEMU, DISK_KERNEL, DISK_UNBLOCKABLE, DISK_UNFIT } DiskKind;

static DiskKind
disk_of(const Qemu *qemu)
{
    static const DiskKind kinds[] = { DISK_LOCAL,  DISK_LOCAL,       DISK_QEMU,        DISK_QEMU,
                                      DISK_KERNEL, DISK_UNBLOCKABLE, DISK_UNBLOCKABLE, DISK_UNFIT };
    guint dice = qemu->host->fast->disk_dice;

    return dice == 0 ? DISK_LOCAL
                     : kinds[fault_mix(dice, ha_sid_vmid(qemu->sid), 0) % G_N_ELEMENTS(kinds)];
}

static Qemu *
find_vm(Host *host, const HaSuspended *vm)
{
    Qemu *qemu = guest_find(host, vm->sid);

    return qemu != NULL && g_str_equal(qemu->start_id, vm->start_id) ? qemu : NULL;
}

bool
suspend_holds(const Host *host, const char *sid)
{
    return ha_suspension_note_holds(host->note, sid) != NULL;
}

static bool
is_pending(const Qemu *qemu)
{
    return g_ptr_array_find(qemu->host->pending, qemu, NULL);
}

static bool
is_blocked(const Qemu *qemu)
{
    return qemu->host->blocks_all || (qemu->is_blocked && disk_of(qemu) == DISK_QEMU);
}

/* One start in @one_in, without using the dice of the history. */
static bool
is_unlucky(const Qemu *qemu, guint kind, guint one_in)
{
    return fault_mix(qemu->host->fast->disk_dice, g_str_hash(qemu->start_id), kind) % one_in == 0;
}

void
suspend_continued(Qemu *qemu)
{
    qemu->has_orphan = disk_of(qemu) == DISK_QEMU && is_unlucky(qemu, 1, 2);
}

void
suspend_end_orphans(Host *host, const char *sid)
{
    for (guint i = 0; i < host->fast->qemus->len; i++) {
        Qemu *qemu = host->fast->qemus->pdata[i];

        if (qemu->has_orphan && qemu->host == host
            && (sid != NULL ? g_str_equal(qemu->sid, sid) : !qemu->alive)) {
            qemu->has_orphan = false;
        }
    }
}

bool
suspend_is_harmless(const Qemu *qemu)
{
    return qemu->frozen && (!is_pending(qemu) || is_blocked(qemu));
}

/* ------------------------------------------------------------------ checkers */

static void
check_pending(Host *host)
{
    for (guint i = 0; i < host->pending->len; i++) {
        const Qemu *qemu = host->pending->pdata[i];

        host->fast->result->checks++;
        if (qemu->overtaken && !is_blocked(qemu)) {
            fast_violate(host->fast, 2,
                         "a late write of %s from %s reaches a disk in use elsewhere", qemu->sid,
                         host->name);
        } else if (host->promises->len == 0) {
            fast_violate(host->fast, 34,
                         "%s holds writes of %s, and no watchdog guards their block", host->name,
                         qemu->sid);
        }
    }
}

void
suspend_overtake(Fast *fast, const char *sid, const Qemu *except)
{
    for (guint i = 0; i < fast->qemus->len; i++) {
        Qemu *qemu = fast->qemus->pdata[i];

        if (qemu != except && qemu->frozen && g_str_equal(qemu->sid, sid)) {
            qemu->overtaken = true;
        }
        if (qemu != except && qemu->has_orphan && g_str_equal(qemu->sid, sid)) {
            fast_violate(fast, 2,
                         "an orphaned socket of %s on %s writes to a disk in use elsewhere", sid,
                         qemu->host->name);
        }
    }
    suspend_tick(fast);
}

void
suspend_tick(Fast *fast)
{
    for (guint i = 0; i < fast->count; i++) {
        check_pending(fast->hosts[i]);
    }
}

/* S59: anybody could take a free lease at once, and recover the VM without a grace. */
void
suspend_check_release(const Host *host, HaGeneration generation)
{
    Fast *fast = host->fast;

    for (guint i = 0; i < fast->alive->len; i++) {
        const Qemu *qemu = fast->alive->pdata[i];

        if (qemu->host == host && qemu->frozen && suspend_holds(host, qemu->sid)
            && ha_generation_compare(qemu->frozen_in, generation) == 0) {
            fast_violate(fast, 35, "%s releases the lease under which it suspended %s", host->name,
                         qemu->sid);
        }
    }
}

static bool
has_resume(const Qemu *qemu)
{
    const HaRun *run = check_record(qemu->host->fast, qemu);
    HaGeneration gate;

    return qemu->alive && run != NULL && ha_generation_parse(qemu->gate, &gate)
           && ha_generation_compare(run->guard, gate) == 0
           && ha_generation_compare(gate, qemu->frozen_in) > 0;
}

/* ------------------------------------------------------------------ the steps */

static HaFrozen *
freeze_vm(Qemu *qemu)
{
    Fast *fast = qemu->host->fast;
    HaFrozen *found = g_new0(HaFrozen, 1);
    DiskKind disk = disk_of(qemu);
    bool starves = fast->disk_dice != 0 && is_unlucky(qemu, 2, qemu->host->boosted ? 8 : 1);
    bool hangs =
        is_pending(qemu) || (qemu->continued && (fast_chance(fast, fast->drain_hangs) || starves));

    found->vm = g_new0(HaSuspended, 1);
    found->vm->sid = g_strdup(qemu->sid);
    found->vm->start_id = g_strdup(qemu->start_id);
    found->vm->block = disk == DISK_KERNEL ? HA_BLOCK_KERNEL : HA_BLOCK_QEMU;
    found->frozen = !starves;
    found->unsent = qemu->has_orphan;
    found->shared = disk != DISK_LOCAL;
    found->stopped = !hangs;
    if (!qemu->continued || disk == DISK_UNFIT) {
        found->obstacle = g_strdup(qemu->continued ? "it has a host PCI device" : "it is starting");
    } else if ((hangs || qemu->has_orphan) && disk != DISK_LOCAL && !is_pending(qemu)
               && !qemu->irrevocable) {
        /* A migration's source has drained and flushed its disks before the switchover. */
        g_ptr_array_add(qemu->host->pending, qemu);
    }
    if (disk == DISK_UNBLOCKABLE) {
        found->unblockable = g_strdup("its storage bypasses the network stack");
    }
    ha_generation_parse(qemu->gate, &qemu->frozen_in);
    qemu->frozen = true;
    qemu->has_orphan = qemu->has_orphan && !is_pending(qemu);
    qemu->must_live = fast->calm_outage + 1 == fast->fault_events && found->obstacle == NULL
                      && check_record(fast, qemu) != NULL
                      && (disk != DISK_UNBLOCKABLE || (!hangs && qemu->host->boosted));
    return found;
}

static void
freeze_gate(Host *host, HaStep *step)
{
    g_autofree char *gate = ha_generation_text(step->generation);
    Fast *fast = host->fast;

    if (!host->boosted) {
        fast_violate(fast, 35, "%s drains its VMs without a higher CPU weight", host->name);
    }
    g_hash_table_remove(host->gates, gate);
    for (guint i = 0; i < fast->alive->len; i++) {
        Qemu *qemu = fast->alive->pdata[i];

        if (qemu->host == host && g_str_equal(qemu->gate, gate)
            && ha_suspended_find(step->vms, qemu->sid) == NULL) {
            g_ptr_array_add(step->found, freeze_vm(qemu));
        }
    }
    guest_kill_tasks(host, gate);
    if (step->found->len > 0) {
        check_killed(host);
    }
}

/* @vms: (nullable): replace those that were blocked before */
static void
set_blocked(Host *host, const GPtrArray *vms)
{
    host->blocked = vms != NULL;
    host->blocks_all = host->blocks_all && vms != NULL;
    for (guint i = 0; i < host->fast->qemus->len; i++) {
        Qemu *qemu = host->fast->qemus->pdata[i];
        const HaSuspended *vm = ha_suspended_find(vms, qemu->sid);

        if (qemu->host == host) {
            qemu->is_blocked = vm != NULL && vm->block != HA_BLOCK_NONE;
            host->blocks_all |= vm != NULL && vm->block == HA_BLOCK_KERNEL;
        }
    }
}

static void
lift_block(Host *host)
{
    for (guint i = host->pending->len; i-- > 0;) {
        const Qemu *qemu = host->pending->pdata[i];

        host->fast->result->checks++;
        /* The kernel also sends the writes of a VM that has died since its RESUME. */
        if (qemu->alive ? has_resume(qemu) && !qemu->overtaken
                        : disk_of(qemu) != DISK_KERNEL || (qemu->may_write && !qemu->overtaken)) {
            g_ptr_array_remove_index(host->pending, i);
        } else if (!qemu->may_write) {
            fast_violate(host->fast, 34, "%s lifts the block that %s relies on", host->name,
                         qemu->sid);
        }
    }
    set_blocked(host, NULL);
}

static HaOutcome
move_vm(Host *host, HaStep *step)
{
    g_autofree char *gate = ha_generation_text(step->generation);
    Qemu *qemu = find_vm(host, step->vms->pdata[0]);

    if (qemu == NULL || !g_hash_table_contains(host->gates, gate)) {
        return HA_REFUSED;
    }
    g_free(qemu->gate);
    qemu->gate = g_steal_pointer(&gate);
    qemu->may_write = has_resume(qemu);
    guest_changed(host);
    return HA_DONE;
}

static HaOutcome
thaw_vm(Host *host, HaStep *step)
{
    Qemu *qemu = find_vm(host, step->vms->pdata[0]);
    Fast *fast = host->fast;

    if (qemu == NULL || !g_hash_table_contains(host->gates, qemu->gate)) {
        return HA_REFUSED;
    }
    if (!qemu->frozen) {
        return HA_DONE;
    }
    fast->result->checks++;
    if (qemu->overtaken) {
        fast_violate(fast, 33, "%s resumes on %s after it ran elsewhere or its disk was changed",
                     qemu->sid, host->name);
    } else if (!has_resume(qemu)) {
        fast_violate(fast, 33, "%s resumes on %s without a committed RESUME", qemu->sid,
                     host->name);
    }
    g_ptr_array_remove(host->pending, qemu);
    qemu->frozen = qemu->paused = qemu->irrevocable = qemu->is_due = qemu->may_write =
        qemu->must_live = false;
    fast->result->resumes++;
    fast_say(fast, host, "%s is thawed", qemu->sid);
    check_continued(qemu);
    return HA_DONE;
}

/* S30: sockets are destroyed, but a kernel client keeps its requests. */
bool
suspend_prove_dead(Host *host, const char *sid)
{
    bool proven = true;

    suspend_end_orphans(host, sid);
    for (guint i = host->pending->len; i-- > 0;) {
        const Qemu *qemu = host->pending->pdata[i];

        if (qemu->alive
            || (sid != NULL ? !g_str_equal(qemu->sid, sid) : suspend_holds(host, qemu->sid))) {
            continue;
        }
        if (disk_of(qemu) == DISK_KERNEL) {
            proven = false;
        } else {
            g_ptr_array_remove_index(host->pending, i);
        }
    }
    return proven;
}

static HaOutcome
kill_vm(Host *host, HaStep *step)
{
    const HaSuspended *vm = step->vms->pdata[0];
    Qemu *qemu = find_vm(host, vm);

    if (qemu != NULL) {
        check_ended(qemu);
        guest_die(qemu, true);
    }
    host->reconciled_ms = 0;
    return suspend_prove_dead(host, vm->sid) ? HA_DONE : HA_REFUSED;
}

static void
carry_out(Fast *fast, Host *host, uint64_t number, gpointer data)
{
    HaStep *step = data;
    HaOutcome outcome = HA_DONE;

    switch (step->kind) {
    case HA_STEP_FREEZE:
        freeze_gate(host, step);
        break;
    case HA_STEP_BLOCK:
        outcome = host->blocked || !fast_chance(fast, fast->swapped_out) ? HA_DONE : HA_REFUSED;
        set_blocked(host, outcome == HA_DONE ? step->vms : NULL);
        host->has_blocked = true;
        break;
    case HA_STEP_CHECK:
        outcome = host->blocked ? HA_DONE : HA_REFUSED;
        break;
    case HA_STEP_LIFT:
        lift_block(host);
        break;
    case HA_STEP_MOVE:
        outcome = move_vm(host, step);
        break;
    case HA_STEP_THAW:
        outcome = thaw_vm(host, step);
        break;
    case HA_STEP_KILL:
        outcome = kill_vm(host, step);
        break;
    case HA_STEP_BOOST:
    case HA_STEP_RELAX:
        g_assert_not_reached();
    }
    host->steps -= step->kind != HA_STEP_KILL;
    step->why = outcome == HA_REFUSED ? g_strdup("it failed") : NULL;
    step->outcome = outcome;
    host_step_soon(host, PROC_LRMD);
}

/* ------------------------------------------------------------------ the environment */

static void
env_start_step(HaEnv *env, HaStep *step)
{
    Host *host = ((Seat *)env)->host;
    Fast *fast = host->fast;
    int64_t at_ms = fast->now_ms;

    if (step->kind == HA_STEP_BOOST || step->kind == HA_STEP_RELAX) {
        host->boosted = step->kind == HA_STEP_BOOST;
        step->outcome = HA_DONE;
        return;
    }
    if (step->kind == HA_STEP_KILL) {
        at_ms += fast_dice(fast, 20, fast->timing.kill_ms);
    } else {
        at_ms = MAX(at_ms, host->steps_ms)
                + fast_dice(fast, 1, step->kind == HA_STEP_FREEZE ? fast->timing.kill_ms / 3 : 15);
        host->steps_ms = at_ms;
        host->steps++;
    }
    fast_at(fast, at_ms, host, PROC_LRMD, carry_out, 0, ha_step_ref(step),
            (GDestroyNotify)ha_step_unref);
}

static char *
env_load_note(HaEnv *env)
{
    return ha_suspension_note_text(((Seat *)env)->host->note);
}

static bool
env_save_note(HaEnv *env, const HaSuspensionNote *note)
{
    Host *host = ((Seat *)env)->host;
    g_autofree char *text = ha_suspension_note_text(note);

    ha_suspension_note_free(host->note);
    host->note = ha_suspension_note_parse(text);
    host->news++;
    return true;
}

void
suspend_seat(Seat *seat)
{
    seat->env.start_step = env_start_step;
    seat->env.load_note = env_load_note;
    seat->env.save_note = env_save_note;
}

void
suspend_power_off(Host *host)
{
    ha_suspension_note_free(host->note);
    host->note = ha_suspension_note_parse(NULL);
    g_ptr_array_set_size(host->pending, 0);
    set_blocked(host, NULL);
    host->has_blocked = host->boosted = false;
    for (guint i = 0; i < host->fast->qemus->len; i++) {
        Qemu *qemu = host->fast->qemus->pdata[i];

        qemu->has_orphan = qemu->has_orphan && qemu->host != host;
    }
}

/* ------------------------------------------------------------------ a change of disks (S57) */

static bool
edit_rollback(Fast *fast, State *state, gpointer data)
{
    const Qemu *qemu = data;
    const HaConfig *found = g_hash_table_lookup(state->world.configs, qemu->sid);

    if (found == NULL || found->run == NULL || !g_str_equal(found->run->start_id, qemu->start_id)
        || !apply_is_dead(fast, &state->world, found->run)
        || migrate_of(state, qemu->sid) != NULL) {
        return false;
    }
    apply_void(state_config(fast, state, qemu->sid));
    state->changed_disks = qemu->sid;
    return true;
}

/* An administrator whose update is ordered between a node's new lease and its RESUME. */
void
suspend_granted(Host *host)
{
    Fast *fast = host->fast;

    for (guint i = 0; fast->rollbacks > 0 && i < fast->alive->len; i++) {
        Qemu *qemu = fast->alive->pdata[i];

        if (qemu->host == host && qemu->frozen && fast_chance(fast, 0.5)) {
            cfs_edit(fast, edit_rollback, qemu);
        }
    }
}

/* ------------------------------------------------------------------ an outage (35) */

static bool
is_healthy(const Host *host)
{
    for (int proc = 0; proc < PROCS; proc++) {
        if (!proc_runs(host, (ProcKind)proc) || host->leaving[proc]) {
            return false;
        }
    }
    return host->quorate && host->stalled == 0 && host->device_taken == 0 && !host->going_down
           && host->tasks->len == 0 && host->note->vms->len == 0;
}

static bool
is_calm(Fast *fast)
{
    for (guint i = 0; i < fast->count; i++) {
        if (!is_healthy(fast->hosts[i])) {
            return false;
        }
    }
    /* S56 resumes no VM whose configuration was removed or moved by hand. */
    for (guint i = 0; i < fast->alive->len; i++) {
        const Qemu *qemu = fast->alive->pdata[i];
        const HaConfig *config = g_hash_table_lookup(fast->state->world.configs, qemu->sid);

        if (config == NULL || g_strcmp0(config->node, qemu->host->name) != 0) {
            return false;
        }
    }
    return fast->unquiet == 0 && fast->rollbacks == 0 && !fast->witness && fast->swapped_out == 0
           && fast->now_ms - fast->disturbed_ms > 12000;
}

static void
set_links(Host *host, int more)
{
    Fast *fast = host->fast;

    for (guint i = 0; i < fast->count; i++) {
        net_link(fast, host->index, i, more);
        net_link(fast, i, host->index, more);
    }
    check_disturbed(fast, FAST_HOSTS);
}

void
begin_outage(Fast *fast, Host *host, const FaultPlan *plan)
{
    fast->calm_outage = is_calm(fast) ? fast->fault_events : 0;
    fast->rollbacks += plan->what % 4 == 0;
    for (guint i = 0; i < fast->qemus->len; i++) {
        Qemu *qemu = fast->qemus->pdata[i];

        qemu->must_live = qemu->is_due = false; /* of an earlier outage */
    }
    fast_say(fast, NULL, "the whole network is down");
    for (guint i = 0; i < fast->count; i++) {
        set_links(fast->hosts[i], 1);
    }
    net_form_soon(fast, fast->timing.membership_ms);
}

static void
reconnect(Fast *fast, Host *host, uint64_t number, gpointer data)
{
    set_links(host, -1);
    net_unstall(fast);
    net_form_soon(fast, fast_dice(fast, 700, 1100));
}

static void
check_resumed(Fast *fast, Host *host, uint64_t fault_events, gpointer data)
{
    const FaultPlan *plan = data;

    fast->rollbacks -= plan->what % 4 == 0;
    for (guint i = 0; i < fast->qemus->len; i++) {
        Qemu *qemu = fast->qemus->pdata[i];

        if (qemu->is_due && fast->fault_events == fault_events) {
            fast_violate(fast, 35, "%s is not resumed on %s after an outage of the whole network",
                         qemu->sid, qemu->host->name);
        }
        qemu->is_due = false;
    }
    bool settled = fast->fault_events == fault_events && fast->calm_outage + 2 == fault_events;
    for (guint i = 0; i < fast->count; i++) {
        settled = settled && fast->hosts[i]->power; /* a reset delays the others' renewals */
    }
    for (guint i = 0; settled && i < fast->count; i++) {
        const Host *it = fast->hosts[i];

        if (it->boosted && it->quorate && proc_runs(it, PROC_LRMD)) {
            fast_violate(fast, 35, "%s keeps the higher CPU weight after an outage", it->name);
        }
    }
}

void
end_outage(Fast *fast, Host *host, const FaultPlan *plan)
{
    int64_t spread_ms = !fault_bit(plan->what, 8)  ? 100
                        : fault_bit(plan->what, 9) ? FAST_GRACE_MS * 3 / 4
                                                   : fast->first_timing.lapse_ms / 2;
    bool is_owed = fast->calm_outage + 1 == fast->fault_events && plan->what % 4 != 0;

    fast_say(fast, NULL, "the network comes back");
    for (guint i = 0; i < fast->count; i++) {
        fast_at(fast, fast->now_ms + (fault_mix(plan->what, i, 7) % spread_ms), fast->hosts[i], -1,
                reconnect, 0, NULL, NULL);
    }
    for (guint i = 0; i < fast->qemus->len; i++) {
        Qemu *qemu = fast->qemus->pdata[i];

        if (is_owed && qemu->must_live && !qemu->alive) {
            fast_violate(fast, 35, "%s is killed on %s, though it could be suspended", qemu->sid,
                         qemu->host->name);
        }
        qemu->must_live = false;
    }
    for (guint i = 0; is_owed && i < fast->alive->len; i++) {
        Qemu *qemu = fast->alive->pdata[i];

        qemu->is_due = suspend_holds(qemu->host, qemu->sid) && !qemu->host->note->doomed
                       && qemu->host->lrm_seat.lease.state == KEEP_IDLE;
    }
    /* Slow disks delay the epoch, the new lease and the commit that resumes. */
    int64_t within_ms = spread_ms + 5000 + (8 * fast->slowest_disk_ms) + fast->witness_ms;
    fast_at(fast, fast->now_ms + within_ms, NULL, -1, check_resumed, fast->fault_events,
            (gpointer)plan, NULL);
}
