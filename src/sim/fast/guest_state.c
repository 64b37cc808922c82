#include "sim/fast/fast_priv.h"

/*
 * Guests that reboot, power off or are paused by a full storage, and the health probes that check
 * them: what guest/node/watch.c and ha/health.c do on a real node. Invariant 44 is rule A4 for
 * probes, and 45 is the promise of `on-poweroff`.
 */

enum {
    BOOT_MS = 2000,
    LOOP_MS = 3000,       /* between two resets of a boot loop */
    LOOP_CHECKS_MAX = 60, /* four grace periods and `failures`, with a margin */
    SETTINGS_MS = 1500,   /* from the change of a resource to the event that it prepares */
    COMMIT_MS = 3000,     /* after which an undisturbed LRM has committed a power-off */
    CALM_MS = 20000,
};

void
guest_add_probe(Fast *fast, HaConfig *config)
{
    if (config->probe == NULL) {
        config->probe = ha_probe_parse("tcp,address=10.0.0.1,port=80,interval=1,grace=8", NULL);
    }
    fast->probes = true;
}

/* ------------------------------------------------------------------ probes */

static HaGuestState
state_of(const Qemu *qemu)
{
    const GuestSystem *guest = &qemu->guest;
    bool paused = qemu->frozen || qemu->paused || guest->storage_full > 0 || guest->is_off;

    return (HaGuestState){ .phase = paused ? HA_GUEST_PAUSED : HA_GUEST_RUNNING,
                           .reboots = guest->reboots,
                           .resumes = guest->resumes };
}

static HaCheckResult
make_check(Qemu *qemu)
{
    const Fast *fast = qemu->host->fast;
    GuestSystem *guest = &qemu->guest;
    bool hangs = guest->loops || g_hash_table_contains(fast->sick, qemu->sid);

    guest->has_failed = guest->has_failed || hangs;
    if (hangs || state_of(qemu).phase != HA_GUEST_RUNNING
        || fast->now_ms < MAX(guest->booted_ms, qemu->continued_ms + BOOT_MS)) {
        return HA_CHECK_FAILED;
    }
    if (guest->shuts_down) {
        return HA_CHECK_SERVICE_DOWN;
    }
    guest->has_failed = false;
    return HA_CHECK_PASSED;
}

static void
probe_guest(Qemu *qemu, const HaConfig *config)
{
    Host *host = qemu->host;
    GuestSystem *guest = &qemu->guest;
    HaGuestState state = ha_probe_guest_state(state_of(qemu), config->lock != NULL);
    int64_t now_ms = host_now(host).boot_ms;

    if (guest->probed_by != host->procs[PROC_LRMD].life) {
        guest->probed_by = host->procs[PROC_LRMD].life;
        guest->probe = ha_probe_state_new(config->probe, state, now_ms);
        guest->loop_checks = 0;
    }
    ha_probe_state_update(&guest->probe, config->probe, state, now_ms);
    if (ha_probe_state_begin_check(&guest->probe, config->probe)) {
        ha_probe_state_end_check(&guest->probe, config->probe, make_check(qemu));
        guest->loop_checks += guest->loops && state.phase == HA_GUEST_RUNNING;
    }
    if (ha_probe_state_is_unhealthy(&guest->probe, config->probe)) {
        g_hash_table_insert(host->local.sick, g_strdup(qemu->sid), g_strdup("no answer"));
        guest->loop_checks = 0;
    } else if (guest->probe.ready) {
        g_hash_table_add(host->local.ready, g_strdup(qemu->sid));
    }
    if (guest->loop_checks > LOOP_CHECKS_MAX) {
        fast_violate(host->fast, 44, "%s is in a boot loop, and its probe does not fail",
                     qemu->sid);
    }
}

void
guest_probe(Host *host)
{
    const Fast *fast = host->fast;
    HaLocal *local = &host->local;
    guint before = g_hash_table_size(local->ready) + (g_hash_table_size(local->sick) << 16);

    g_hash_table_remove_all(local->ready);
    g_hash_table_remove_all(local->sick);
    for (guint i = 0; i < fast->alive->len; i++) {
        Qemu *qemu = fast->alive->pdata[i];
        if (qemu->host != host || !qemu->continued) {
            continue;
        }
        const HaConfig *config = g_hash_table_lookup(host->visible->world.configs, qemu->sid);
        if (config != NULL && config->probe != NULL) {
            probe_guest(qemu, config);
        } else {
            qemu->guest.probed_by = 0;
        }
    }
    if (before != g_hash_table_size(local->ready) + (g_hash_table_size(local->sick) << 16)) {
        host->news++;
    }
}

void
check_probe_event(Host *host, const HaEvent *event)
{
    HaEventKind kind = ha_event_kind(event);

    if (kind != HA_EVENT_SERVICE_UNHEALTHY && kind != HA_EVENT_SERVICE_GIVEN_UP) {
        return;
    }
    const char *sid = ha_event_string(event, HA_F_SID);
    const Qemu *qemu = guest_find(host, sid);
    host->fast->result->checks++;
    if (qemu != NULL && !qemu->guest.has_failed) {
        fast_violate(host->fast, 44, "%s stops %s for its probe, but the guest is healthy",
                     host->name, sid);
    }
}

/* ------------------------------------------------------------------ the VM of a fault */

static char *
sid_of(const Fast *fast, const FaultPlan *plan)
{
    return g_strdup_printf("vm:%u", 100 + plan->host % fast->result->guests);
}

/* Returns: (nullable): the VM's process, if its guest executes and is not busy with an event */
static Qemu *
find_idle(Fast *fast, const FaultPlan *plan)
{
    g_autofree char *sid = sid_of(fast, plan);

    for (guint i = 0; i < fast->alive->len; i++) {
        Qemu *qemu = fast->alive->pdata[i];
        if (g_str_equal(qemu->sid, sid) && qemu->continued && host_runs(qemu->host)
            && state_of(qemu).phase == HA_GUEST_RUNNING && !qemu->guest.shuts_down
            && !qemu->guest.loops && fast->now_ms >= qemu->guest.booted_ms
            && fast->now_ms >= qemu->continued_ms + BOOT_MS) {
            return qemu;
        }
    }
    return NULL;
}

/* VMs that depend on a guest wait while it does not respond. */
static void
allow_delay(Fast *fast, int64_t for_ms)
{
    fast->late_ms = MAX(fast->late_ms, fast->now_ms + for_ms);
}

static bool
edit_settings(Fast *fast, State *state, gpointer data)
{
    const FaultPlan *plan = data;
    HaConfig *config = fault_managed(fast, state, plan->host);

    if (plan->what % 4 != 0) {
        guest_add_probe(fast, config);
    }
    if (plan->kind == FAULT_GUEST_POWEROFF) {
        config->stays_off = fault_bit(plan->what, 2);
    }
    state->world.resources_version++;
    return true;
}

static void
configure_then(Fast *fast, Host *host, const FaultPlan *plan, FastFunc event)
{
    cfs_edit(fast, edit_settings, (gpointer)plan);
    fast_at(fast, fast->now_ms + SETTINGS_MS, host, -1, event, 0, (gpointer)plan, NULL);
}

/* ------------------------------------------------------------------ reboots */

static void
reset_guest(Fast *fast, Host *host, uint64_t boot_ms, gpointer data)
{
    Qemu *qemu = data;
    GuestSystem *guest = &qemu->guest;

    if (!qemu->alive) {
        return;
    }
    fast_say(fast, host, "%s resets itself", qemu->sid);
    guest->shuts_down = false;
    guest->reboots++;
    guest->booted_ms = fast->now_ms + (int64_t)boot_ms;
    guest->loops = fast->now_ms < guest->loop_end_ms;
    allow_delay(fast, (int64_t)boot_ms);
    if (guest->loops) {
        fast_at(fast, fast->now_ms + LOOP_MS, host, -1, reset_guest, LOOP_MS, qemu, NULL);
    }
}

/* Its shutdown and its boot each take less than `grace`, but more than `failures` checks. */
static void
reboot_guest(Fast *fast, Host *host, uint64_t number, gpointer data)
{
    const FaultPlan *plan = data;
    Qemu *qemu = find_idle(fast, plan);
    int64_t shutdown_ms = fault_mix(plan->what, 1, 0) % 6000;

    if (qemu == NULL) {
        return;
    }
    /* A probe that has not had a response yet cannot know that there was a service to stop. */
    if (!qemu->guest.probe.responded) {
        shutdown_ms = 0;
    }
    qemu->guest.shuts_down = true;
    if (plan->what / 8 % 8 == 0 && check_config(fast, qemu->sid)->probe != NULL) {
        qemu->guest.loop_end_ms = fast->now_ms + 90000;
    }
    allow_delay(fast, shutdown_ms);
    fast_at(fast, fast->now_ms + shutdown_ms, qemu->host, -1, reset_guest,
            BOOT_MS + fault_mix(plan->what, 2, 0) % 5000, qemu, NULL);
}

void
begin_guest_reboot(Fast *fast, Host *host, const FaultPlan *plan)
{
    configure_then(fast, host, plan, reboot_guest);
}

/* ------------------------------------------------------------------ a full storage */

/* The guest needs a moment to catch up. */
static void
resume_guest(Fast *fast, Host *host, uint64_t catch_up_ms, gpointer data)
{
    Qemu *qemu = data;

    qemu->guest.storage_full--;
    qemu->guest.resumes++;
    qemu->guest.booted_ms = fast->now_ms + (int64_t)catch_up_ms;
    allow_delay(fast, (int64_t)catch_up_ms);
}

static void
pause_guest(Fast *fast, Host *host, uint64_t number, gpointer data)
{
    const FaultPlan *plan = data;
    Qemu *qemu = find_idle(fast, plan);

    if (qemu == NULL) {
        return;
    }
    fast_say(fast, qemu->host, "%s is paused by a full storage", qemu->sid);
    qemu->guest.storage_full++;
    allow_delay(fast, plan->lasts_ms);
    fast_at(fast, fast->now_ms + plan->lasts_ms, qemu->host, -1, resume_guest,
            qemu->guest.probe.responded ? fault_mix(plan->what, 3, 0) % 6000 : 0, qemu, NULL);
}

void
begin_guest_pause(Fast *fast, Host *host, const FaultPlan *plan)
{
    configure_then(fast, host, plan, pause_guest);
}

/* ------------------------------------------------------------------ power-off */

static void
quit_qemu(Fast *fast, Host *host, uint64_t number, gpointer data)
{
    Qemu *qemu = data;

    if (qemu->alive && !qemu->frozen) {
        g_hash_table_remove(fast->lost_since, qemu->sid); /* its absence begins now */
        guest_die(qemu, true);
        host_step_soon(host, PROC_LRMD);
    } else if (qemu->alive) {
        fast_at(fast, fast->now_ms + 500, host, -1, quit_qemu, 0, qemu, NULL);
    }
}

static void
record_poweroff(Qemu *qemu)
{
    Host *host = qemu->host;
    Fast *fast = host->fast;
    const HaConfig *config = check_config(fast, qemu->sid);

    if (host->local.powered_off == NULL) {
        host->local.powered_off = fast_keep(fast, g_hash_table_new(g_str_hash, g_str_equal),
                                            (GDestroyNotify)g_hash_table_unref);
    }
    g_hash_table_replace(host->local.powered_off, qemu->sid, qemu->start_id);
    host->poweroffs_boot = host->boots;
    host->news++;
    qemu->guest.recorded_ms = fast->now_ms;
    qemu->guest.must_stay_off = config->stays_off && !config->unmanaged && config->node != NULL
                                && config->state == HA_REQUEST_STARTED
                                && fast->now_ms - fast->edited_ms >= SETTINGS_MS / 2
                                && fast->state == fast->committed && host->visible == fast->state;
    qemu->guest.was_calm =
        fast->unquiet == 0 && host->quorate && fast->now_ms - fast->disturbed_ms > CALM_MS;
    qemu->guest.fault_events = fast->fault_events;
    fast_at(fast, fast->now_ms + fast_dice(fast, 5, 500), host, -1, quit_qemu, 0, qemu, NULL);
}

void
guest_watch_poweroffs(Host *host)
{
    const GPtrArray *alive = host->fast->alive;

    if (host->local.powered_off != NULL && host->poweroffs_boot != host->boots) {
        g_hash_table_remove_all(host->local.powered_off); /* the records are in /run */
    }
    for (guint i = 0; i < alive->len; i++) {
        Qemu *qemu = alive->pdata[i];
        if (qemu->host == host && qemu->guest.is_off && qemu->guest.recorded_ms == 0
            && !qemu->frozen) {
            record_poweroff(qemu);
        }
    }
}

void
guest_forget_poweroff(HaEnv *env, const char *sid)
{
    Host *host = ((Seat *)env)->host;

    host->news += g_hash_table_remove(host->local.powered_off, sid);
}

static void
note_committed(Fast *fast, Host *host, uint64_t number, gpointer data)
{
    GuestSystem *guest = &((Qemu *)data)->guest;

    guest->is_committed = guest->was_calm && guest->fault_events == fast->fault_events
                          && guest->recorded_ms < fast->now_ms - COMMIT_MS / 2
                          && fast->disturbed_ms < guest->recorded_ms;
}

static void
power_off_guest(Fast *fast, Host *host, uint64_t number, gpointer data)
{
    Qemu *qemu = find_idle(fast, data);

    if (qemu == NULL) {
        return;
    }
    fast_say(fast, qemu->host, "%s powers itself off", qemu->sid);
    qemu->guest.is_off = true;
    host_step_soon(qemu->host, PROC_LRMD);
    fast_at(fast, fast->now_ms + COMMIT_MS, qemu->host, -1, note_committed, 0, qemu, NULL);
}

void
begin_guest_poweroff(Fast *fast, Host *host, const FaultPlan *plan)
{
    configure_then(fast, host, plan, power_off_guest);
}

/* As `qm start` does. */
static bool
edit_start(Fast *fast, State *state, gpointer data)
{
    HaConfig *config = fault_managed(fast, state, ((const FaultPlan *)data)->host);

    if (!config->stays_off || config->state != HA_REQUEST_STOPPED) {
        return false;
    }
    config->state = HA_REQUEST_STARTED;
    state->world.resources_version++;
    return true;
}

void
end_guest_poweroff(Fast *fast, Host *host, const FaultPlan *plan)
{
    if (fault_bit(plan->what, 3)) {
        cfs_edit(fast, edit_start, (gpointer)plan);
    }
}

/* Returns: (nullable): the latest process of @sid on @host, or on any host if that is NULL */
static const Qemu *
last_process(const Fast *fast, const Host *host, const char *sid)
{
    for (guint i = fast->qemus->len; i-- > 0;) {
        const Qemu *qemu = fast->qemus->pdata[i];
        if (g_str_equal(qemu->sid, sid) && (host == NULL || qemu->host == host)) {
            return qemu;
        }
    }
    return NULL;
}

bool
guest_asks_for_stop(const Qemu *qemu)
{
    const GPtrArray *all = qemu->host->fast->qemus;

    /* The model lets a migration that overtakes a power-off create a running process. */
    for (guint i = 0; i < all->len; i++) {
        const Qemu *other = all->pdata[i];
        if (other->guest.is_off && g_str_equal(other->sid, qemu->sid)
            && (other == qemu || qemu->task != NULL)) {
            return true;
        }
    }
    return qemu->guest.loop_end_ms != 0;
}

/* Only the loss of its node before the commit, or an administrator, starts such a VM again. */
void
check_stays_off(Host *host, const char *sid)
{
    Fast *fast = host->fast;
    const Qemu *last = last_process(fast, NULL, sid);

    fast->result->checks++;
    if (last != NULL && last->guest.must_stay_off && fast->edited_ms < last->guest.recorded_ms
        && (last->guest.is_committed || g_str_equal(last->boot, host->boot))) {
        fast_violate(fast, 45, "%s starts %s, which has powered itself off to stay off", host->name,
                     sid);
    }
}

/* Invariant 31 brings every other VM back, as long as its requested state stays. */
void
check_stop_request(Host *host, const char *sid)
{
    const HaConfig *config = g_hash_table_lookup(host->visible->world.configs, sid);
    const Qemu *last = last_process(host->fast, host, sid);

    host->fast->result->checks++;
    if (!config->stays_off || last == NULL || !last->guest.is_off) {
        fast_violate(host->fast, 45, "%s requests a stop of %s, which has to come back", host->name,
                     sid);
    }
}
