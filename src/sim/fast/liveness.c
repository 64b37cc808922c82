#include "sim/fast/fast_priv.h"
#include "ha/core/model/shutdown_mode.h"
#include <string.h>

/* What has to happen in time (invariants 31 and 32 of safety.md): that guests run again, and that a
 * survivor keeps its own. */

void
check_disturbed(Fast *fast, guint host)
{
    fast->before_ms = fast->disturbed_ms;
    fast->disturbed_ms = fast->now_ms;
    fast->disturbed_host = host;
}

void
check_unquiet(Fast *fast, int more)
{
    fast->unquiet += more;
    check_disturbed(fast, FAST_HOSTS);
}

/* What the slow disks and the slow witness of this history may add to a failover: two writes form
 * the epoch, and five commits follow, each of which may wait for the disk of its sender too. */
static int64_t
injected_ms(const Fast *fast)
{
    return 12 * fast->slowest_disk_ms + fast->witness_ms;
}

static bool
is_alone(Fast *fast, const Host *host)
{
    guint heard = 0, members = 0;

    for (guint i = 0; i < fast->count; i++) {
        const Host *other = fast->hosts[i];
        if (!net_is_member(fast->committed, i))
            continue;
        members++;
        heard += proc_runs(other, PROC_COROSYNC) && other->procs[PROC_CFSD].alive
                 && fast->down[i][host->index] == 0 && fast->down[host->index][i] == 0;
    }
    return heard + 1 < members;
}

/* Those that are left without the one disturbed last are a majority, and hear each other's
 * renewals: not one of two without a witness, and not two of four when another was down already. */
static bool
can_lose_one(Fast *fast)
{
    guint members = net_members(fast->committed), left = 0;

    for (guint i = 0; i < fast->count; i++)
        left +=
            i != fast->disturbed_host && fast->hosts[i]->power && net_is_member(fast->committed, i);
    /* No renewal counts while half of the votes form their epoch, so delays suspend their VMs. */
    return 2 * left > members || (2 * left == members && fast->witness && injected_ms(fast) == 0);
}

/* 32: of a surviving node, after one membership change and nothing else for a while before. */
void
check_killed(Host *host)
{
    Fast *fast = host->fast;

    fast->result->checks++;
    /* The bound counts on the host's fastest clock, which NTP may speed up by 8.3 % (S24). */
    if (host->stalled > 0 && fast->now_ms - host->stalled_ms >= LEASE_STALL_MS * 9 / 10)
        return;
    if (can_lose_one(fast) && !is_alone(fast, host) && fast->now_ms > 20000 && fast->unquiet == 0
        && fast->disturbed_host < FAST_HOSTS && fast->disturbed_host != host->index
        && fast->now_ms - fast->before_ms > 20000 && fast->now_ms - fast->disturbed_ms < 10000
        && fast->losing == 0)
        fast_violate(fast, 32, "%s ends its guests though only %s was lost", host->name,
                     fast->hosts[fast->disturbed_host]->name);
    if (host->stalled > 0 && fast->disturbed_ms == host->stalled_ms && fast->unquiet == 0
        && host->stalled_ms - fast->before_ms > 20000 && host->quorate && !is_alone(fast, host))
        fast_violate(fast, 32, "%s kills its VMs though only its main loop is blocked", host->name);
}

/* 31: a blocked main loop delays everything up to the bound, and keeps no VM beyond it. */
void
check_stalled(Host *host)
{
    Fast *fast = host->fast;
    int64_t end_ms = host->stalled_ms + LEASE_STALL_MS * 11 / 10;

    if (host->stalled == 0)
        return;
    fast->late_ms = MAX(fast->late_ms, MIN(fast->now_ms, end_ms));
    if (fast->now_ms < MAX(end_ms, host->lrmd_runs_ms + 1000) || !proc_runs(host, PROC_LRMD))
        return;
    for (guint i = 0; i < fast->alive->len; i++) {
        const Qemu *qemu = fast->alive->pdata[i];
        const HaRun *run = check_record(fast, qemu);
        /* Without a lease there is no renewal: the watchdog resets the host (19). */
        if (qemu->host == host && !qemu->frozen && run != NULL && !ha_generation_none(run->guard)
            && fast->now_ms > end_ms + fast->timing.lapse_ms)
            fast_violate(fast, 31, "%s keeps %s with a main loop that is blocked for good",
                         host->name, qemu->sid);
    }
}

/* It looks as good as any other, until the master finds out that nobody there starts anything. */
static bool
any_is_silent(Fast *fast)
{
    for (guint i = 0; i < fast->count; i++) {
        const Host *host = fast->hosts[i];
        if (host->power
            && (!host->procs[PROC_LRMD].alive || host->stalled > 0 || host->device_taken > 0))
            return true;
    }
    return false;
}

static bool
has_start_order(Fast *fast, const char *sid)
{
    const HaConfig *config = check_config(fast, sid);

    return config != NULL && (config->order > 0 || config->depends != NULL);
}

/* A VM may have waited for one that it is kept separate from to be migrated away. */
static bool
room_was_made(Fast *fast, const Host *lost)
{
    const char *rules = fast->committed->world.rules_text;

    for (guint i = 0; rules != NULL && strstr(rules, "negative") != NULL && i < fast->qemus->len;
         i++) {
        const Qemu *other = fast->qemus->pdata[i];
        if (other->host != lost && !other->alive && other->dead_ms >= lost->powered_ms)
            return true;
    }
    return false;
}

/* From the loss of power to the process elsewhere, when nothing else happened meanwhile. */
void
check_created(Qemu *qemu)
{
    Fast *fast = qemu->host->fast;
    const Host *lost = fast->disturbed_host < FAST_HOSTS ? fast->hosts[fast->disturbed_host] : NULL;
    const Qemu *last = NULL;

    for (guint i = 0; i + 1 < fast->qemus->len; i++) {
        const Qemu *other = fast->qemus->pdata[i];
        if (g_str_equal(other->sid, qemu->sid))
            last = other;
    }
    if (lost == NULL || lost->power || last == NULL || last->host != lost
        || last->dead_ms != lost->powered_ms + fast->timing.under_way_ms
        || fast->disturbed_ms != lost->powered_ms || fast->disturbed_ms - fast->before_ms < 20000
        || fast->edited_ms >= lost->powered_ms || fast->unquiet > 0 || fast->swapped_out > 0
        || any_is_silent(fast) || has_start_order(fast, qemu->sid) || room_was_made(fast, lost))
        return;
    int64_t took_ms = fast->now_ms - lost->powered_ms;
    if (injected_ms(fast) == 0)
        g_array_append_val(fast->result->failovers, took_ms);
    /* L counts on the voters' slowest clock, which NTP may slow by 8.3 % (S24). */
    if (took_ms > (int64_t)fast->timing.lapse_ms * 1000 / 917 + 900 + injected_ms(fast))
        fast_violate(fast, 31, "%s is back %d ms after %s lost its power", qemu->sid, (int)took_ms,
                     lost->name);
}

/* Who has no lease needs a device for one, and looks every 30 s whether it is back. */
static bool
has_watchdog(const Host *host)
{
    return host->device_deaf == 0
           && (host->device_armed
               || (host->device_taken == 0
                   && (host->device_back_ms == 0
                       || host->fast->now_ms - host->device_back_ms > 35000)));
}

/* A node that could take a service: there with all its daemons, and in the managers' eyes. */
static bool
can_work(Fast *fast, guint host)
{
    const Host *it = fast->hosts[host];
    const HaStatus *status = fast->committed->world.status;
    const HaLrmStatus *lrm = g_hash_table_lookup(fast->committed->world.lrm, it->name);

    for (int proc = 0; proc < PROCS; proc++) {
        if (!proc_runs(it, (ProcKind)proc))
            return false;
    }
    return it->quorate && !it->going_down && it->stalled == 0 && has_watchdog(it)
           && ha_status_node(status, it->name) == HA_NODE_ONLINE && lrm != NULL
           && (lrm->mode == HA_MODE_ACTIVE
               || (lrm->mode == HA_MODE_DISARM && status->disarm_mode != NULL));
}

/* 31: in a cluster that is otherwise well, a node that cannot write is not the master for long. */
void
check_cannot_write(Host *host)
{
    Fast *fast = host->fast;
    int64_t for_ms = fast->now_ms - host->cannot_write_ms;

    if (host->cannot_write == 0 || for_ms < 10000 || fast->unquiet > 1
        || fast->disturbed_ms != host->cannot_write_ms
        || fast->disturbed_ms - fast->before_ms < 20000)
        return;
    for (guint i = 0; i < fast->count; i++) {
        if (!can_work(fast, i))
            return;
    }
    fast->result->checks++;
    if (crm_is_master(host->crm))
        fast_violate(fast, 31, "%s cannot write, and is still the master", host->name);
}

static bool
any_works(Fast *fast)
{
    for (guint i = 0; i < fast->count; i++) {
        if (can_work(fast, i))
            return true;
    }
    return false;
}

/* It runs under HA, on a node that can work, and nobody has promised to end it (S33). */
static bool
lacks_guard(Fast *fast, const HaConfig *config)
{
    const HaService *service = ha_status_service(fast->committed->world.status, config->sid);
    const HaRun *run = config->run;

    if (run == NULL || !ha_generation_none(run->guard) || service == NULL
        || service->state != HA_STATE_STARTED || g_strcmp0(service->node, run->node) != 0)
        return false;
    for (guint i = 0; i < fast->count; i++) {
        if (g_str_equal(fast->hosts[i]->name, run->node))
            return can_work(fast, i) && g_str_equal(fast->hosts[i]->boot, run->boot)
                   && guest_find(fast->hosts[i], config->sid) != NULL;
    }
    return false;
}

bool
check_runs_anywhere(Fast *fast, const char *sid)
{
    for (guint i = 0; i < fast->alive->len; i++) {
        const Qemu *qemu = fast->alive->pdata[i];
        if (qemu->continued && !qemu->paused && !qemu->frozen && g_str_equal(qemu->sid, sid)
            && !storage_holds_up(qemu))
            return true;
    }
    return false;
}

static bool
has_a_place(Fast *fast, const char *sid)
{
    for (guint i = 0; i < fast->count; i++) {
        if (can_work(fast, i) && !storage_lacks(fast->hosts[i], sid)
            && rules_surely_allow(&fast->committed->world, sid, fast->hosts[i]->name))
            return true;
    }
    return false;
}

/* This disarm waits for nothing, and HA restarts nothing meanwhile. */
static bool
is_cluster_shutdown(const Fast *fast)
{
    return g_strcmp0(fast->committed->world.status->disarm_mode, HA_DISARM_SHUTDOWN) == 0;
}

/* A disarm lets go of guests that run. One that HA ends before it has is HA's to bring back; not so
 * if its node was about to leave in order, or if the guest had been taken out of HA, which a node
 * that is cut off does not hear. */
void
check_ended(const Qemu *qemu)
{
    Fast *fast = qemu->host->fast;
    const HaWorld *world = &fast->committed->world;
    const HaRun *run = check_record(fast, qemu);
    const HaConfig *config = check_config(fast, qemu->sid);
    const HaLrmStatus *lrm = g_hash_table_lookup(world->lrm, qemu->host->name);
    HaMode mode = lrm != NULL ? lrm->mode : HA_MODE_ACTIVE;

    if (config != NULL && !config->unmanaged && world->status->disarm_mode != NULL
        && !g_str_equal(world->status->disarm_state, "disarmed") && qemu->continued && run != NULL
        && !ha_generation_none(run->guard) && !qemu->host->going_down && mode != HA_MODE_RESTART
        && mode != HA_MODE_SHUTDOWN)
        g_hash_table_add(fast->owed, g_strdup(qemu->sid));
}

static bool
is_owed(Fast *fast, const HaConfig *config)
{
    /* Let go in the very last moment after all, wanted no more, or HA's again as any other is. */
    if (fast->committed->world.status->disarm_mode == NULL || config->state != HA_REQUEST_STARTED
        || is_cluster_shutdown(fast) || check_runs_anywhere(fast, config->sid)
        || (config->run != NULL && ha_generation_none(config->run->guard)))
        g_hash_table_remove(fast->owed, config->sid);
    return g_hash_table_contains(fast->owed, config->sid);
}

static bool
comes_first(const HaConfig *config, const HaConfig *other)
{
    const char *const *depends = (const char *const *)config->depends;

    return (other->order > 0 && other->order < config->order)
           || (depends != NULL && g_strv_contains(depends, other->sid));
}

/* One that it comes after does not run, or does not answer. */
static bool
waits_for_others(Fast *fast, const HaConfig *config)
{
    GHashTableIter iter;
    gpointer value;

    if (config->order == 0 && config->depends == NULL)
        return false;
    g_hash_table_iter_init(&iter, fast->committed->world.configs); /* any: in any order */
    while (g_hash_table_iter_next(&iter, NULL, &value)) {
        const HaConfig *other = value;
        if (comes_first(config, other)
            && (!check_runs_anywhere(fast, other->sid)
                || g_hash_table_contains(fast->sick, other->sid)))
            return true;
    }
    return false;
}

/* Something of its own keeps it down, which only people can mend. */
static bool
is_held_up(Fast *fast, const HaConfig *config)
{
    return config->node == NULL || config->lock != NULL || config->copies != NULL
           || config->group != NULL || g_hash_table_contains(fast->sick, config->sid)
           || waits_for_others(fast, config);
}

static bool
is_frozen(Fast *fast, const char *sid)
{
    const HaService *service = ha_status_service(fast->committed->world.status, sid);

    return service != NULL && service->state == HA_STATE_FREEZE;
}

/* It waits for the local manager that froze it; that one is gone with its boot, and so is all that
 * it left running. */
static bool
is_left_frozen(Fast *fast, const char *sid)
{
    const char *boot = g_hash_table_lookup(fast->frozen, sid);
    const HaService *service = ha_status_service(fast->committed->world.status, sid);

    if (!is_frozen(fast, sid)) {
        if (g_hash_table_remove(fast->frozen, sid)) /* from now on it is one as any other */
            g_hash_table_remove(fast->lost_since, sid);
        return false;
    }
    for (guint i = 0; i < fast->count; i++) {
        const Host *host = fast->hosts[i];
        if (!g_str_equal(host->name, service->node))
            continue;
        if (boot == NULL)
            g_hash_table_insert(fast->frozen, g_strdup(sid), g_strdup(host->boot));
        return boot != NULL && host->quorate && !g_str_equal(host->boot, boot);
    }
    return false;
}

/* A service that should run, and that nothing forbids: no policy used up, nothing unproven. */
static bool
should_run(Fast *fast, const HaConfig *config)
{
    const HaWorld *world = &fast->committed->world;
    const HaService *service = ha_status_service(world->status, config->sid);
    bool owed = is_owed(fast, config), left_frozen = is_left_frozen(fast, config->sid);

    if (config->unmanaged || config->state != HA_REQUEST_STARTED
        || (world->status->disarm_mode != NULL && !owed) || is_held_up(fast, config))
        return false;
    if (service != NULL
        && (service->state == HA_STATE_ERROR
            || (service->state == HA_STATE_FREEZE && !owed && !left_frozen)))
        return false;
    return config->run == NULL || !ha_generation_none(config->run->guard) || left_frozen
           || lacks_guard(fast, config);
}

/* A service whose node is lost may wait for proof, or for a node that rules let it go to; and one
 * that HA has ended and brings back first may not be started yet: it is locked, say. */
static bool
holds_up_disarm(Fast *fast)
{
    const HaStatus *status = fast->committed->world.status;
    GHashTableIter iter;
    gpointer value;

    g_hash_table_iter_init(&iter, status->services); /* any: the order does not matter */
    while (g_hash_table_iter_next(&iter, NULL, &value)) {
        const HaService *service = value;
        const HaConfig *config = check_config(fast, service->sid);
        if (service->state == HA_STATE_FENCE || service->state == HA_STATE_RECOVERY
            || (service->awaited && config != NULL && is_held_up(fast, config)))
            return true;
    }
    return false;
}

/* Its watchdog runs. Where no local manager does and no deadline stands, it is fed for ever. */
static bool
may_be_reset(const Host *host)
{
    HaTime deadline;

    return host->power && host->device_armed
           && ((host->procs[PROC_LRMD].alive && host->stalled == 0) || host->watchdog == NULL
               || watchdog_deadline(host->watchdog, (HaGeneration){ 0, 0 }, NULL, &deadline));
}

/* A disarm was asked for and has not come: it is not on record, or a watchdog still runs. */
static bool
is_disarming(Fast *fast)
{
    const HaStatus *status = fast->committed->world.status;

    if (status->disarm_mode == NULL || (!is_cluster_shutdown(fast) && holds_up_disarm(fast)))
        return false;
    for (guint i = 0; i < fast->count; i++) {
        if (may_be_reset(fast->hosts[i]))
            return true;
    }
    return !g_str_equal(status->disarm_state, "disarmed");
}

/* A disarm waits for a recovered VM, whose attempts to start are spread over a minute (A3). */
static bool
awaits_retry(Fast *fast)
{
    g_autofree const HaService **services =
        q_sorted_values(fast->committed->world.status->services);

    for (guint i = 0; services[i] != NULL; i++) {
        if (services[i]->awaited && fast->now_ms < check_retry_due_ms(fast, services[i]->sid))
            return true;
    }
    return false;
}

/* S59: until then a voter waits for missing hosts. */
static int64_t
wait_end_ms(const Fast *fast)
{
    int64_t end_ms = 0;

    for (guint i = 0; i < fast->count; i++)
        end_ms = MAX(end_ms, fast->hosts[i]->awaited_ms);
    return end_ms;
}

/* Returns: since when it is @late, which begins now if it was not; 0: it is not */
static int64_t
late_since(Fast *fast, const char *what, bool late)
{
    int64_t *since = g_hash_table_lookup(fast->lost_since, what);

    if (!late) {
        if (since != NULL)
            g_hash_table_remove(fast->lost_since, what);
        return 0;
    }
    if (since == NULL) {
        since = g_new(int64_t, 1);
        *since = fast->now_ms;
        g_hash_table_insert(fast->lost_since, g_strdup(what), since);
    }
    return MAX(MAX(*since, fast->late_ms), MAX(fast->disturbed_ms, wait_end_ms(fast)));
}

/* Whoever began to switch its node off was lost: nobody may run there before that time is over. */
static bool
is_being_switched_off(Fast *fast, const char *node)
{
    const HaOff *off = ha_world_off(&fast->committed->world, node);

    return off != NULL && off->state == HA_OFF_RUNNING;
}

static bool
has_started_service(Fast *fast, const char *node)
{
    for (guint i = 0; i < fast->qemus->len; i++) {
        const Qemu *qemu = fast->qemus->pdata[i];
        const HaConfig *config = check_config(fast, qemu->sid);
        const HaService *service = ha_status_service(fast->committed->world.status, qemu->sid);
        if (config != NULL && config->state == HA_REQUEST_STARTED && service != NULL
            && service->state == HA_STATE_STARTED && g_strcmp0(service->node, node) == 0)
            return true;
    }
    return false;
}

/* The master is the only node without power, no fence run for it is recorded, and a node that is
 * not in its grace period (S59), expects no restart and still sees its lease as held could begin
 * one. */
static bool
master_awaits_fencing(Fast *fast)
{
    const HaWorld *world = &fast->committed->world;
    const HaLeaseView *lease = g_hash_table_lookup(world->leases, HA_MANAGER_LEASE);
    guint candidates = 0, absent = 0;

    if (world->fence_text == NULL || world->datacenter->fencing == HA_FENCING_WATCHDOG
        || world->status->disarm_mode != NULL || lease == NULL || lease->state != HA_LEASE_HELD
        || ha_world_off(world, lease->node) != NULL || !has_started_service(fast, lease->node))
        return false;
    for (guint i = 0; i < fast->count; i++) {
        const Host *host = fast->hosts[i];
        absent += !host->quorate || !host->power;
        if (g_str_equal(host->name, lease->node)
            && (host->power || !g_str_equal(host->seen_boot, lease->boot)))
            return false;
        const HaNode *master = g_hash_table_lookup(host->nodes, lease->node);
        candidates +=
            can_work(fast, i) && master != NULL && !master->restarting
            && fast->now_ms >= host->grace_ms && grace_wait_left_ms(host, lease->node) == 0
            && lease_left_for(host, lease_memory(fast, HA_MANAGER_LEASE), lease->generation) > 0;
    }
    return absent == 1 && candidates > 0 && net_members(fast->committed) > 2;
}

/* 31: nothing happened for so long that a lost master and a lost node must both be overcome. */
void
check_recovery(Fast *fast)
{
    int64_t bound_ms = 2 * (int64_t)fast->timing.lapse_ms + 12000 + 2 * injected_ms(fast);
    Ring *ring = net_open(fast);
    /* Who has no part in HA still has a vote: one node that works is enough. */
    bool possible = fast->unquiet == 0 && ring != NULL && any_works(fast)
                    && net_decides(fast, ring, net_answering(fast, ring));
    g_autoptr(GPtrArray) sids = NULL;

    if (!possible) {
        g_hash_table_remove_all(fast->lost_since);
        return;
    }
    sids = q_sorted_keys(fast->committed->world.configs);
    for (guint i = 0; i < sids->len; i++) {
        const HaConfig *config = check_config(fast, sids->pdata[i]);
        fast->result->checks++;
        bool well = check_runs_anywhere(fast, config->sid) && !lacks_guard(fast, config);
        bool late = should_run(fast, config) && !well && has_a_place(fast, config->sid)
                    && !is_being_switched_off(fast, config->node);
        int64_t since_ms = late_since(fast, config->sid, late);
        if (since_ms > 0)
            since_ms = MAX(since_ms, check_retry_due_ms(fast, config->sid));
        /* A node that boots starts its local manager last. */
        int64_t most_ms = bound_ms + (is_frozen(fast, config->sid) ? 20000 : 0);
        if (since_ms > 0 && fast->now_ms - since_ms > most_ms)
            fast_violate(
                fast, 31, "%s should run%s and does not, though nothing has happened for %d s",
                config->sid, lacks_guard(fast, config) ? " guarded" : "", (int)(most_ms / 1000));
    }
    for (guint i = 0; i < fast->count; i++) {
        const char *node = fast->hosts[i]->name;
        int64_t begun_ms = late_since(fast, node, is_being_switched_off(fast, node));
        if (begun_ms > 0 && fast->now_ms - begun_ms > 2 * bound_ms)
            fast_violate(fast, 31, "%s is being switched off for ever", node);
    }
    int64_t since_ms = late_since(fast, "master", master_awaits_fencing(fast));
    if (since_ms > 0 && fast->now_ms - since_ms > 2000 + injected_ms(fast))
        fast_violate(fast, 31, "no node begins to fence the lost master");
    since_ms = late_since(fast, "disarm", is_disarming(fast) && !awaits_retry(fast));
    if (since_ms > 0 && fast->now_ms - since_ms > bound_ms)
        fast_violate(fast, 31,
                     "HA should be disarmed and is not, though nothing has happened "
                     "for %d s",
                     (int)(bound_ms / 1000));
}
