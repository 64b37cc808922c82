#include "sim/fast/fast_priv.h"
#include <stdarg.h>
#include <string.h>

/*
 * The invariants of safety.md that HA answers for, looked at from outside: from what the
 * simulated processes, devices and committed records really are, never from what a manager thinks.
 */

void
fast_violate(Fast *fast, int invariant, const char *format, ...)
{
    va_list arguments;

    if (fast->result->invariant != 0)
        return;
    va_start(arguments, format);
    fast->result->violation = g_strdup_vprintf(format, arguments);
    va_end(arguments);
    fast->result->invariant = invariant;
    fast->result->at_ms = fast->now_ms;
    fast->over = true;
    fast_say(fast, NULL, "violation of %d: %s", invariant, fast->result->violation);
}

guint
check_hash(gconstpointer generation)
{
    const HaGeneration *g = generation;
    return (guint)(g->epoch * 2654435761u ^ g->sequence);
}

gboolean
check_equal(gconstpointer a, gconstpointer b)
{
    return ha_generation_compare(*(const HaGeneration *)a, *(const HaGeneration *)b) == 0;
}

const HaConfig *
check_config(Fast *fast, const char *sid)
{
    return g_hash_table_lookup(fast->committed->world.configs, sid);
}

const HaRun *
check_record(Fast *fast, const Qemu *qemu)
{
    const HaConfig *config = check_config(fast, qemu->sid);
    const HaRun *run = config != NULL ? config->run : NULL;

    return run != NULL && g_str_equal(run->start_id, qemu->start_id) ? run : NULL;
}

static gboolean
has_left(gpointer sid, gpointer host, gpointer fast)
{
    const HaConfig *config = check_config(fast, sid);

    return config == NULL || g_strcmp0(config->node, ((Host *)host)->name) != 0;
}

/* 1, 2, 22 */
void
check_continued(Qemu *qemu)
{
    Fast *fast = qemu->host->fast;
    const HaRun *run = check_record(fast, qemu);

    fast->result->checks++;
    suspend_overtake(fast, qemu->sid, qemu);
    suspend_continued(qemu);
    g_hash_table_remove(fast->owed, qemu->sid);
    if (!has_left(qemu->sid, qemu->host, fast))
        g_hash_table_insert(fast->ran_on, qemu->sid, qemu->host);
    for (guint i = 0; i < fast->qemus->len; i++) {
        const Qemu *other = fast->qemus->pdata[i];
        if (other == qemu || !g_str_equal(other->sid, qemu->sid) || !other->continued
            || ((other->paused || other->frozen) && other->alive))
            continue;
        if (other->alive)
            fast_violate(fast, 1, "%s runs on %s and on %s", qemu->sid, qemu->host->name,
                         other->host->name);
        else if (other->dead_ms > fast->now_ms)
            fast_violate(fast, 2, "%s of %s may still write while it runs on %s", qemu->sid,
                         other->host->name, qemu->host->name);
    }
    const Move *move = migrate_of(fast->committed, qemu->sid);
    if (qemu->irrevocable && move != NULL)
        fast_violate(fast, 25, "%s goes on where it was, and nothing tells that its move is off",
                     qemu->sid);
    if (run == NULL || !g_str_equal(run->node, qemu->host->name)
        || !g_str_equal(run->boot, qemu->host->boot))
        fast_violate(fast, 22, "%s runs on %s without a committed run record", qemu->sid,
                     qemu->host->name);
    else if (!g_str_equal(qemu->gate, "u") && !g_hash_table_contains(qemu->host->gates, qemu->gate))
        fast_violate(fast, 22, "%s runs on %s, its gate %s is closed", qemu->sid, qemu->host->name,
                     qemu->gate);
}

/* 19: true time of the last heard renewal + W + R, W by the slowest clock allowed. */
static void
check_guarded(Qemu *qemu, const HaRun *run)
{
    Fast *fast = qemu->host->fast;

    if (run == NULL || ha_generation_none(run->guard) || !g_str_equal(run->node, qemu->host->name)
        || suspend_is_harmless(qemu))
        return;
    const Truth *truth = g_hash_table_lookup(fast->truths, &run->guard);
    fast->result->checks++;
    if (truth == NULL) {
        fast_violate(fast, 19, "%s is guarded by a generation that never was", qemu->sid);
        return;
    }
    int64_t end_ms = truth->s_ms
                     + (int64_t)fast->timing.fires_ms * (1000 + fast->timing.rate_permille) / 1000
                     + fast->timing.standstill_ms + 5;
    /* 18, S29: a local manager that can run has ended it by s + K, and proven that within t. */
    Host *host = qemu->host;
    int64_t ended_ms =
        truth->s_ms
        + (int64_t)fast->timing.local_end_ms * (1000 + fast->timing.rate_permille) / 1000;
    ended_ms = MAX(ended_ms, host->lrmd_runs_ms + 500) + fast->timing.kill_ms;
    if (qemu->alive && !qemu->frozen && fast->now_ms > ended_ms && proc_runs(host, PROC_LRMD)
        && host->procs[PROC_WATCHDOGD].alive)
        fast_violate(fast, 18, "%s lives on %s %d ms after the last renewal, and no local end came",
                     qemu->sid, host->name, (int)(fast->now_ms - truth->s_ms));
    if (fast->now_ms > end_ms)
        fast_violate(fast, 19, "%s lives, guarded, on %s %d ms after the last renewal", qemu->sid,
                     qemu->host->name, (int)(fast->now_ms - truth->s_ms));
}

void
check_died(Qemu *qemu)
{
    check_guarded(qemu, check_record(qemu->host->fast, qemu));
}

static bool
arrives(const Qemu *qemu)
{
    const Move *move = migrate_of(qemu->host->fast->committed, qemu->sid);
    return move != NULL && g_str_equal(move->target_start, qemu->start_id);
}

/* 23 */
static void
check_recorded(Qemu *qemu, const HaRun *run)
{
    Fast *fast = qemu->host->fast;

    if (run != NULL || arrives(qemu) || !qemu->host->quorate || !host_runs(qemu->host)
        || !qemu->host->procs[PROC_LRMD].alive || qemu->host->stalled > 0) {
        qemu->norecord_ms = 0;
        return;
    }
    if (qemu->norecord_ms == 0)
        qemu->norecord_ms = fast->now_ms;
    if (fast->now_ms - qemu->norecord_ms > 90000)
        fast_violate(fast, 23, "%s lives on %s without a record for 90 s", qemu->sid,
                     qemu->host->name);
}

static Pace *
pace_of(Fast *fast, const char *sid)
{
    if (!g_hash_table_contains(fast->paces, sid))
        g_hash_table_insert(fast->paces, g_strdup(sid), g_new0(Pace, 1));
    return g_hash_table_lookup(fast->paces, sid);
}

void
check_start_ended(Fast *fast, const char *sid, bool ok)
{
    pace_of(fast, sid)->failed_ms = ok ? 0 : fast->now_ms;
}

/* On the slowest clock that NTP may cause (S24). */
int64_t
check_retry_due_ms(Fast *fast, const char *sid)
{
    int64_t failed_ms = pace_of(fast, sid)->failed_ms;

    return failed_ms != 0 ? failed_ms + (HA_ERROR_AFTER_MS * 11 / 10) : 0;
}

Qemu *
check_running(Fast *fast, const char *sid)
{
    for (guint i = 0; i < fast->alive->len; i++) {
        Qemu *qemu = fast->alive->pdata[i];
        if (qemu->continued && !qemu->paused && !qemu->frozen && g_str_equal(qemu->sid, sid))
            return qemu;
    }
    return NULL;
}

bool
check_is_undisturbed(const Fast *fast, uint64_t events)
{
    return fast->fault_events == events && fast->count >= 3 && fast->swapped_out == 0
           && fast->slowest_disk_ms == 0 && fast->witness_ms == 0 && fast->combined == NULL;
}

/* 38: unless a fault or an administrator has interfered since the recovery. */
static void
check_started_first(Host *host, const HaJob *job)
{
    Fast *fast = host->fast;
    Pace *pace = pace_of(fast, job->sid);
    const HaConfig *config = check_config(fast, job->sid);
    const HaService *service = ha_status_service(fast->committed->world.status, job->sid);

    if (job->kind == HA_JOB_MOVE && g_strcmp0(pace->recovered_to, host->name) == 0
        && pace->fault_events == fast->fault_events && config != NULL && config->copies != NULL
        && config->state == HA_REQUEST_STARTED && service != NULL && service->own_move != NULL
        && ha_status_node(fast->committed->world.status, host->name) == HA_NODE_ONLINE
        && !storage_lacks(host, job->sid)
        && rules_surely_allow(&fast->committed->world, job->sid, host->name))
        fast_violate(fast, 38, "%s stays down while its disks are migrated from %s to %s", job->sid,
                     host->name, job->target);
    pace->recovered_to = NULL;
}

/* 39: the status names another node when the source of a migration was lost before its report. */
static void
check_keeps_disks(Fast *fast, const HaConfig *config, const HaChange *change)
{
    const HaService *service = ha_status_service(fast->state->world.status, config->sid);
    g_autofree char *name = ha_agent_lease(change->from);
    const HaLeaseView *lease = lease_accepted(fast, name);

    if (config->copies != NULL && service != NULL && g_strcmp0(service->node, change->from) != 0
        && (config->run == NULL || g_str_equal(config->run->node, change->from))
        && (lease == NULL || lease->state != HA_LEASE_FENCED))
        fast_violate(fast, 39, "%s is taken from its disks on %s because %s was lost", config->sid,
                     change->from, service->node);
}

/* 24: S34, written down a second time and on purpose not shared with the core. */
void
check_recovered(Fast *fast, const HaConfig *config, const HaChange *change)
{
    const HaRun *run = config->run;
    g_autofree char *name =
        g_strdup_printf("ha_agent_%s_lock", run != NULL ? run->node : change->from);
    const HaLeaseView *lease = lease_accepted(fast, name);
    bool other_boot = false;

    check_keeps_disks(fast, config, change);
    pace_of(fast, config->sid)->recovered_to = g_intern_string(change->to);
    pace_of(fast, config->sid)->fault_events = fast->fault_events;
    if (run == NULL)
        return;
    for (guint i = 0; i < fast->count; i++) {
        const Host *host = fast->hosts[i];
        if (g_str_equal(host->name, run->node))
            other_boot = host->boots > 0 && !g_str_equal(host->boot, run->boot);
    }
    bool lapsed = (run->guard.epoch != 0 || run->guard.sequence != 0) && lease != NULL
                  && lease->state == HA_LEASE_FENCED
                  && (run->guard.epoch < lease->generation.epoch
                      || (run->guard.epoch == lease->generation.epoch
                          && run->guard.sequence < lease->generation.sequence));
    /* Recorded, and true: whatever the record says, the host does not run under that boot. */
    const HaOff *off = ha_world_off(&fast->state->world, run->node);
    bool cut = run->stated_dead
               || (off != NULL && off->state == HA_OFF_DONE && g_str_equal(off->boot, run->boot));
    for (guint i = 0; i < fast->count; i++)
        cut = cut && !(fast->hosts[i]->power && g_str_equal(fast->hosts[i]->boot, run->boot));
    if (!lapsed && !other_boot && !cut)
        fast_violate(fast, 24, "%s is taken from %s, and nothing proves it dead there", config->sid,
                     change->from);
}

/* 26: nothing is accepted under a generation once a newer one of that lease is granted. */
void
check_accepted(Fast *fast, const HaCommit *commit)
{
    const HaGeneration *newest =
        commit->lease != NULL ? g_hash_table_lookup(fast->granted, commit->lease) : NULL;

    fast->result->checks++;
    if (newest != NULL && ha_generation_compare(commit->generation, *newest) != 0
        && ha_generation_compare(lease_accepted(fast, commit->lease)->generation, *newest) == 0)
        fast_violate(fast, 26, "an update under an old generation of %s is accepted",
                     commit->lease);
}

/* 25: one of COMMIT, ABORT and recovery ends a migration. */
static void
note_decided(Fast *fast, const Move *move, OpKind kind)
{
    int before = GPOINTER_TO_INT(g_hash_table_lookup(fast->decided, move));

    fast->result->checks++;
    if (before != 0)
        fast_violate(fast, 25, "the move of %s is ended twice", move->sid);
    g_hash_table_insert(fast->decided, (gpointer)move, GINT_TO_POINTER(1 + (int)kind));
}

void
check_committed(Fast *fast, const State *before, const Op *op)
{
    if (op->kind == OP_MIG_COMMIT || op->kind == OP_MIG_ABORT)
        note_decided(fast, op->task->move, op->kind);
    for (guint i = 0; op->kind == OP_COMMIT && i < op->commit->changes->len; i++) {
        const HaChange *change = op->commit->changes->pdata[i];
        const Move *move = change->sid != NULL ? migrate_of(before, change->sid) : NULL;
        if ((change->kind == HA_CHANGE_RECOVER || change->kind == HA_CHANGE_ABORT) && move != NULL)
            note_decided(fast, move, OP_COMMIT);
    }
}

/* 28: a device acts for a boot that is on record for it, and for no later one. */
void
check_switched_off(Host *host, const char *boot)
{
    Fast *fast = host->fast;
    const HaOff *off = ha_world_off(&fast->committed->world, host->name);

    fast->result->checks++;
    if (off == NULL || off->state != HA_OFF_RUNNING || !g_str_equal(off->boot, boot))
        fast_violate(fast, 28, "%s is switched off, and no run for %s is on record", host->name,
                     boot);
}

/* True time that @ms may last on the slowest clock allowed. */
static int64_t
longest(const Fast *fast, int ms)
{
    return (int64_t)ms * (1000 + fast->timing.rate_permille) / 1000 + 5;
}

/* 18: who acts under a lease has been heard less than K ago. */
void
check_acts(Host *host, HaGeneration generation, const char *what)
{
    Fast *fast = host->fast;
    const Truth *truth = g_hash_table_lookup(fast->truths, &generation);

    fast->result->checks++;
    if (truth != NULL && fast->now_ms - truth->s_ms > longest(fast, fast->timing.local_end_ms))
        fast_violate(fast, 18, "%s: %s %d ms after the last renewal", host->name, what,
                     (int)(fast->now_ms - truth->s_ms));
}

/* ------------------------------------------------------------------ watchdog */

static Promise *
find_promise(Host *host, HaGeneration owner)
{
    for (guint i = 0; i < host->promises->len; i++) {
        Promise *promise = &g_array_index(host->promises, Promise, i);
        if (ha_generation_compare(promise->owner, owner) == 0)
            return promise;
    }
    return NULL;
}

/* 19: by s + W at the latest the device fires; a lease that is over has given its deadline back. */
void
check_promised(Host *host, HaGeneration owner, HaTime deadline)
{
    Fast *fast = host->fast;
    const Truth *truth = g_hash_table_lookup(fast->truths, &owner);
    Promise *kept = find_promise(host, owner);
    int64_t left_ms = (int64_t)((double)(deadline.raw_ms - host_now(host).raw_ms) / host->raw_rate);

    fast->result->checks++;
    if (truth != NULL
        && fast->now_ms + left_ms > truth->s_ms + longest(fast, fast->timing.fires_ms))
        fast_violate(fast, 19, "%s promises to be reset only %d ms after the last renewal",
                     host->name, (int)(fast->now_ms + left_ms - truth->s_ms));
    Promise made = { owner, deadline, false };
    times_check_deadline(host, ha_world_agent_lease(&fast->state->world, host->name), &made);
    times_check_deadline(host, ha_world_agent_lease(&fast->committed->world, host->name), &made);
    if (kept == NULL) {
        if (host->promises->len > (host->has_blocked ? 1 : 0))
            fast_violate(fast, 19, "%s has a new lease, and has not ended what hangs on the old",
                         host->name);
        g_array_append_val(host->promises, made);
        return;
    }
    /* A later one counts, an earlier one that comes after it does not take it back. */
    kept->deadline.boot_ms = MAX(kept->deadline.boot_ms, deadline.boot_ms);
    kept->deadline.raw_ms = MAX(kept->deadline.raw_ms, deadline.raw_ms);
}

/* 19, 34: the deadline of an expired lease moves only while all in its gate is suspended. */
void
check_extended(Host *host, HaGeneration owner, HaTime deadline)
{
    Fast *fast = host->fast;
    Promise *kept = find_promise(host, owner);

    fast->result->checks++;
    for (guint i = 0; i < fast->alive->len; i++) {
        const Qemu *qemu = fast->alive->pdata[i];
        HaGeneration gate;
        if (qemu->host == host && ha_generation_parse(qemu->gate, &gate)
            && ha_generation_compare(gate, owner) <= 0 && !suspend_is_harmless(qemu))
            fast_violate(fast, 19, "%s puts off its reset, and %s is not suspended", host->name,
                         qemu->sid);
    }
    if (kept == NULL)
        g_array_append_val(host->promises, ((Promise){ owner, deadline, true }));
    else if (deadline.boot_ms > kept->deadline.boot_ms)
        *kept = (Promise){ owner, deadline, true };
}

/* 31: who tries again without a pause keeps a host busy, and comes to its last resort in no time.
 */
static void
check_pace(Fast *fast, const HaJob *job)
{
    enum { WINDOW_MS = 2000, JOBS_MAX = 16 };
    Pace *pace = pace_of(fast, job->sid);

    if (pace->jobs == 0 || fast->now_ms - pace->since_ms > WINDOW_MS) {
        pace->since_ms = fast->now_ms;
        pace->jobs = 0;
    }
    if (++pace->jobs > JOBS_MAX)
        fast_violate(fast, 31, "%s is started, stopped or moved %u times within %d ms", job->sid,
                     pace->jobs, (int)(fast->now_ms - pace->since_ms));
}

/* 19: S26: a guest is guarded from its first moment on. */
void
check_submitted(Host *host, const HaJob *job)
{
    check_pace(host->fast, job);
    check_started_first(host, job);
    host->fast->result->checks++;
    if (job->kind == HA_JOB_START && !ha_generation_none(job->generation)
        && find_promise(host, job->generation) == NULL)
        fast_violate(host->fast, 19, "%s starts %s, and no watchdog guards it", host->name,
                     job->sid);
}

/* 20 */
void
check_fed(Host *host)
{
    Fast *fast = host->fast;
    HaTime now = host_now(host);
    int64_t fires_ms = host->device_ms + fast->timing.granularity_ms;

    fast->result->checks++;
    for (guint i = 0; i < host->promises->len; i++) {
        HaTime deadline = g_array_index(host->promises, Promise, i).deadline;
        if (now.boot_ms + fires_ms > deadline.boot_ms || now.raw_ms + fires_ms > deadline.raw_ms)
            fast_violate(fast, 20, "%s feeds its watchdog beyond a deadline", host->name);
    }
}

/* 21 */
void
check_closed(Host *host, HaGeneration owner)
{
    Fast *fast = host->fast;
    Promise *kept = find_promise(host, owner);

    fast->result->checks++;
    g_autofree char *ended = ha_generation_text(owner);
    const int64_t *proven_ms = g_hash_table_lookup(host->ending, ended);
    if (proven_ms != NULL && *proven_ms > fast->now_ms)
        fast_violate(fast, 21, "%s closes its watchdog before gate %s is proven to be empty",
                     host->name, ended);
    if (kept != NULL)
        g_array_remove_index(host->promises,
                             (guint)(kept - &g_array_index(host->promises, Promise, 0)));
    for (guint i = 0; i < fast->alive->len; i++) {
        const Qemu *qemu = fast->alive->pdata[i];
        const HaRun *run = check_record(fast, qemu);
        if (qemu->host == host && !(qemu->frozen && suspend_holds(host, qemu->sid))
            && (!g_str_equal(qemu->gate, "u") || (run != NULL && !ha_generation_none(run->guard))))
            fast_violate(fast, 21, "%s closes its watchdog while %s lives in gate %s", host->name,
                         qemu->sid, qemu->gate);
    }
}

/* ------------------------------------------------------------------ what is true of a lease */

/* 15, and 16: who is declared over by a vote had its last chance L ago, on the slowest clock. */
void
check_granted(Fast *fast, const char *lease, HaGeneration before, HaGeneration generation,
              bool by_lapse, guint host)
{
    const Truth *old = g_hash_table_lookup(fast->truths, &before);
    HaGeneration *newest = g_hash_table_lookup(fast->granted, lease);
    Truth *truth = g_new(Truth, 1);

    fast->result->checks++;
    if (newest != NULL && ha_generation_compare(generation, *newest) <= 0)
        fast_violate(fast, 15, "%s is granted at a generation that does not rise", lease);
    if (by_lapse && old != NULL
        && old->s_ms
                   + (int64_t)lease_accepted(fast, lease)->times.lapse_ms
                         * (1000 - fast->timing.rate_permille) / 1000
               > fast->now_ms + 5)
        fast_violate(fast, 16, "%s lapses %d ms after a renewal of it was sent", lease,
                     (int)(fast->now_ms - old->s_ms));
    g_autofree char *agent = ha_agent_lease(fast->hosts[host]->name);
    const PowerRun *run = power_lives(fast, fast->hosts[host]);
    if (run != NULL && g_str_equal(agent, lease)
        && !g_str_equal(power_boot(run), fast->hosts[host]->boot))
        fast_violate(fast, 28, "%s takes its lease while a device is about to switch it off",
                     fast->hosts[host]->name);
    *truth = (Truth){ generation, fast->now_ms, host };
    g_hash_table_insert(fast->truths, &truth->generation, truth);
    if (newest == NULL) {
        newest = g_new(HaGeneration, 1);
        g_hash_table_insert(fast->granted, g_strdup(lease), newest);
    }
    *newest = generation;
}

void
check_heard(Fast *fast, HaGeneration generation, int64_t sent_ms)
{
    Truth *truth = g_hash_table_lookup(fast->truths, &generation);

    if (truth != NULL)
        truth->s_ms = MAX(truth->s_ms, sent_ms);
}

void
check_owners(Fast *fast)
{
    g_hash_table_foreach_remove(fast->ran_on, has_left, fast);
}

/* 29. Until its start there, a guest that has come to a node has copies there, not disks. */
void
check_received(Host *host, const char *sid)
{
    Fast *fast = host->fast;
    const Qemu *qemu = guest_find(host, sid);

    fast->result->checks++;
    if (qemu != NULL && qemu->continued)
        fast_violate(fast, 29, "a copy is written over the disks of %s, which runs on %s", sid,
                     host->name);
    else if (g_hash_table_lookup(fast->ran_on, sid) == host)
        fast_violate(fast, 29, "a copy is written over the disks of %s on %s, whose it is", sid,
                     host->name);
}

void
check_tick(Fast *fast)
{
    for (guint i = 0; i < fast->alive->len && !fast->over; i++) {
        Qemu *qemu = fast->alive->pdata[i];
        const HaRun *run = check_record(fast, qemu);
        check_guarded(qemu, run);
        check_recorded(qemu, run);
    }
    for (guint i = 0; i < fast->count; i++) {
        check_stalled(fast->hosts[i]);
        check_cannot_write(fast->hosts[i]);
    }
    suspend_tick(fast);
    check_uplinks(fast);
    if (fast->ticks++ % 5 == 0)
        check_recovery(fast);
}
