#include "ha/core/crm/crm_priv.h"
#include "ha/core/crm/crm_memory.h"
#include "ha/core/fencing/fence.h"
#include "ha/core/model/json_out.h"
#include <string.h>

/*
 * Power fencing (S35 to S37). A run is recorded before it begins, for a boot and under a manager's
 * generation, and it ends on record too. It goes on beside the wait for the lease: what it proves
 * shortens that wait, what fails changes nothing.
 */

enum { AGAIN_MS = 10000, FOREIGN_SLACK_MS = 2000, HELLO_MS = 10000, TURN_MS = 200 };

struct CrmPower {
    char *boot;
    HaGeneration manager; /* as on record, */
    int64_t deadline_s;   /* also this: one manager may be switched off for twice */
    uint64_t id;          /* counts the runs that this process proposed; 0: another's */
    bool proposed;        /* our commit that records it is not decided yet */
    bool own;             /* recorded by this process, so that it knows when it ends */
    bool begun;           /* its devices are named */
    bool ending;          /* our commit that records its end is not decided yet */
    int64_t seen_ms;
    int64_t again_ms; /* after a failure: not before */
    int64_t lied_ms;  /* since when it is here under that boot; 0: it is not */
    bool lied;        /* said already */
};

static const QJsonField fields[] = {
    Q_JSON_FIELD(CrmPower, boot, "boot", Q_FIELD_TEXT),
    Q_JSON_FIELD(CrmPower, manager, "manager", Q_FIELD_CODED, .coding = &ha_generation_coding),
    Q_JSON_FIELD(CrmPower, deadline_s, "deadline_s", Q_FIELD_INT),
    Q_JSON_FIELD(CrmPower, id, "id", Q_FIELD_INT),
    Q_JSON_FIELD(CrmPower, proposed, "proposed", Q_FIELD_BOOL),
    Q_JSON_FIELD(CrmPower, own, "own", Q_FIELD_BOOL),
    Q_JSON_FIELD(CrmPower, seen_ms, "seen_ms", Q_FIELD_INT),
    Q_JSON_FIELD(CrmPower, again_ms, "again_ms", Q_FIELD_INT),
    Q_JSON_FIELD(CrmPower, begun, "begun", Q_FIELD_BOOL),
    Q_JSON_FIELD(CrmPower, ending, "ending", Q_FIELD_BOOL),
    Q_JSON_FIELD(CrmPower, lied_ms, "lied_ms", Q_FIELD_INT),
    Q_JSON_FIELD(CrmPower, lied, "lied", Q_FIELD_BOOL),
    { 0 },
};

void
crm_power_free(gpointer data)
{
    q_json_fields_free(fields, data);
}

static bool
same_run(const CrmPower *run, const HaOff *off)
{
    return run != NULL && g_str_equal(run->boot, off->boot)
           && ha_generation_compare(run->manager, off->manager) == 0
           && run->deadline_s == off->deadline_s;
}

static CrmPower *
know_run(Crm *crm, const char *node, const char *boot, HaGeneration manager, int64_t deadline_s,
         int64_t now_ms)
{
    const CrmPower *before = g_hash_table_lookup(crm->power, node);
    CrmPower *run = g_new0(CrmPower, 1);

    *run = (CrmPower){
        .boot = g_strdup(boot), .manager = manager, .deadline_s = deadline_s, .seen_ms = now_ms
    };
    if (before != NULL && g_str_equal(before->boot, boot))
        run->again_ms = before->again_ms;
    g_hash_table_replace(crm->power, g_strdup(node), run);
    return run;
}

/*
 * Two who want the same node off may propose the same record, at once or one after the other; a run
 * is ours from the commit that began it to the one that ended it. What is not known is none of
 * ours: such a run is waited out.
 */
void
crm_power_decided(Crm *crm, HaOutcome outcome)
{
    GHashTableIter iter;
    gpointer value;

    g_hash_table_iter_init(&iter, crm->power); /* all alike: the order does not matter */
    while (g_hash_table_iter_next(&iter, NULL, &value)) {
        CrmPower *run = value;
        if (run->proposed)
            run->own = outcome == HA_DONE;
        else if (run->ending && outcome != HA_REFUSED)
            run->own = false;
        run->proposed = run->ending = false;
    }
}

/* What was tested of what is configured for @node, by priority. NULL: nothing. */
static GPtrArray *
trusted_tries(const HaWorld *world, const char *node, GString *names)
{
    g_autoptr(HaFenceConfig) config = ha_fence_parse(world->fence_text);
    g_autoptr(HaFenceTrust) trust = ha_fence_trust_parse(world->fence_status_text);
    g_autoptr(GPtrArray) tries = g_ptr_array_new_with_free_func((GDestroyNotify)g_ptr_array_unref);

    for (guint i = 0; ha_fence_device(config, node, i) != NULL; i++) {
        if (!ha_fence_trusted(config, trust, node, i))
            continue;
        g_ptr_array_add(tries, ha_fence_outlets(config, node, i));
        if (names != NULL)
            g_string_append_printf(names, "%s%s", names->len > 0 ? ", " : "",
                                   ha_fence_device(config, node, i));
    }
    return tries->len > 0 ? g_steal_pointer(&tries) : NULL;
}

static bool
devices_used(const HaEnv *env, const HaWorld *world)
{
    return env->power != NULL && world->fence_text != NULL
           && world->datacenter->fencing != HA_FENCING_WATCHDOG;
}

static void
add_off(HaCommit *commit, const char *node, const char *boot, HaGeneration manager,
        HaOffState state, int64_t deadline_s)
{
    HaChange *change = ha_commit_add(commit, HA_CHANGE_OFF, NULL);

    change->node = g_strdup(node);
    change->text = g_strdup(boot);
    change->generation = manager;
    change->count = state;
    change->version = (uint64_t)deadline_s;
}

/* ------------------------------------------------------------------ beginning, carrying on */

/* Records a run for the node that holds @lease, if there is anything to switch it off with. */
static bool
begin(Crm *crm, HaEnv *env, const HaWorld *world, const char *lease_name, const HaLeaseView *lease,
      HaGeneration manager, HaCommit *commit, GPtrArray *events)
{
    const HaNode *node = ha_world_node(world, lease->node);
    const CrmPower *known = g_hash_table_lookup(crm->power, lease->node);
    int64_t now_ms = env->now(env).boot_ms;
    g_autoptr(GString) names = g_string_new(NULL);

    /* S59: the node may be about to return from the same outage. */
    if (world->grace || (node != NULL && node->in_grace))
        return false;
    if (node != NULL && node->restarting) /* a device is faster than a restart of cfsd */
        return false;
    /* S36: for the boot that holds the lease, and only if it is the last one that was seen. */
    if (node == NULL || node->online || *lease->boot == '\0'
        || (node->boot != NULL && !g_str_equal(node->boot, lease->boot)))
        return false;
    if (known != NULL && known->again_ms > now_ms && g_str_equal(known->boot, lease->boot)) {
        crm->wake_ms = MIN(crm->wake_ms, known->again_ms);
        return false;
    }
    g_autoptr(GPtrArray) tries = trusted_tries(world, lease->node, names);
    if (tries == NULL)
        return false;
    int64_t deadline_s = world->wall_s + HA_OFF_RUN_MS / 1000;
    add_off(commit, lease->node, lease->boot, manager, HA_OFF_RUNNING, deadline_s);
    HaChange *change = commit->changes->pdata[commit->changes->len - 1];
    change->from = g_strdup(lease_name);
    change->fenced_at = lease->generation;
    CrmPower *run = know_run(crm, lease->node, lease->boot, manager, deadline_s, now_ms);
    run->id = ++crm->power_runs;
    run->proposed = true;
    g_ptr_array_add(events, ha_event_new(HA_EVENT_POWER_BEGUN, HA_F_NODE, lease->node, HA_F_WITH,
                                         names->str, HA_F_END));
    return true;
}

/* Others may have seen it on record long before we heard that it is, and count from then. */
static HaOutcome
switch_off(HaEnv *env, CrmPower *known, const HaPowerRun *run, GError **error)
{
    if (!known->begun && run->left_ms <= 0) {
        q_set_error(error, Q_ERROR_TIMEOUT, "it timed out before it was recorded");
        return HA_REFUSED;
    }
    known->begun = true;
    return env->power(env, run, error);
}

/* A run of ours on record: carried on, and its end recorded. */
static bool
carry_on(Crm *crm, HaEnv *env, const HaWorld *world, const HaOff *off, HaCommit *commit,
         GPtrArray *events)
{
    CrmPower *known = g_hash_table_lookup(crm->power, off->node);
    g_autoptr(GPtrArray) tries = known->begun ? NULL : trusted_tries(world, off->node, NULL);
    g_autoptr(GPtrArray) none = g_ptr_array_new();
    HaPowerRun run = { known->id, off->node, off->boot, tries != NULL ? tries : none,
                       known->seen_ms + HA_OFF_RUN_MS - env->now(env).boot_ms };
    g_autoptr(GError) error = NULL;

    switch (switch_off(env, known, &run, &error)) {
    case HA_PENDING:
        return false;
    case HA_DONE:
        known->ending = true;
        add_off(commit, off->node, off->boot, off->manager, HA_OFF_DONE, off->deadline_s);
        g_ptr_array_add(events, ha_event_new(HA_EVENT_POWER_OFF, HA_F_NODE, off->node, HA_F_END));
        return true;
    case HA_REFUSED:
        known->ending = true;
        known->again_ms = env->now(env).boot_ms + AGAIN_MS;
        add_off(commit, off->node, off->boot, off->manager, HA_OFF_FAILED, off->deadline_s);
        g_ptr_array_add(events, ha_event_new(HA_EVENT_POWER_FAILED, HA_F_NODE, off->node,
                                             HA_F_REASON, error->message, HA_F_END));
        return true;
    }
    return false;
}

/* Whatever else runs on a node goes down with its power: only for what waits to run elsewhere. */
static bool
is_worth_it(const HaStatus *status, const HaWorld *world, const char *node)
{
    GHashTableIter iter;
    gpointer value;

    g_hash_table_iter_init(&iter, status->services); /* any: the order does not matter */
    while (g_hash_table_iter_next(&iter, NULL, &value)) {
        const HaService *service = value;
        const HaConfig *config = ha_world_config(world, service->sid);
        if (config != NULL && config->state == HA_REQUEST_STARTED
            && service->state != HA_STATE_ERROR
            && (g_strcmp0(service->node, node) == 0 || g_strcmp0(service->target, node) == 0))
            return true;
    }
    return false;
}

/* A node raises its tolerance for a planned outage. It may be away that much longer.
 */
static int
extra_tolerance_ms(const HaEnv *env, const HaWorld *world, const char *node)
{
    const HaLeaseView *lease = ha_world_agent_lease(world, node);

    return lease != NULL && lease->state == HA_LEASE_HELD
               ? MAX(lease->times.hold_ms - env->timing->local_end_ms, 0)
               : 0;
}

/* ------------------------------------------------------------------ the master's */

void
round_power_want(HaRound *round, const char *node)
{
    const HaLeaseView *lease = ha_world_agent_lease(round->world, node);
    const HaOff *off = ha_world_off(round->world, node);
    int extra_ms = extra_tolerance_ms(round->env, round->world, node);

    if (!devices_used(round->env, round->world) || lease == NULL
        || (extra_ms > 0 && !round_offline_for(round, node, extra_ms))
        || (lease->state != HA_LEASE_HELD && !round_power_only(round, node))
        || !g_str_equal(lease->node, node) || !is_worth_it(round->status, round->world, node)
        || !g_hash_table_add(round->wanted, g_strdup(node)))
        return;
    if (off != NULL
        && (off->state == HA_OFF_RUNNING
            || (off->state == HA_OFF_DONE && g_str_equal(off->boot, lease->boot))))
        return;
    g_autofree char *name = ha_agent_lease(node);
    begin(round->crm, round->env, round->world, name, lease, round->crm->lease.generation,
          round->commit, round->events);
}

static bool
master_is_lost(const HaEnv *env, const HaWorld *world)
{
    const HaLeaseView *lease = g_hash_table_lookup(world->leases, HA_MANAGER_LEASE);

    return lease != NULL && lease->state == HA_LEASE_HELD && !g_str_equal(lease->node, env->node)
           && !ha_world_online(world, lease->node);
}

/* Records when the master went offline and when each run was first seen: whoever becomes master
 * next has waited already for runs that it saw begin. */
void
crm_power_notice(Crm *crm, HaEnv *env, const HaWorld *world)
{
    if (world->error != NULL || world->leases == NULL || !master_is_lost(env, world))
        crm->master_lost_ms = 0;
    else if (crm->master_lost_ms == 0)
        crm->master_lost_ms = env->now(env).boot_ms;
    if (world->error != NULL || world->offs == NULL || g_hash_table_size(world->offs) == 0)
        return;
    g_autoptr(GPtrArray) nodes = q_sorted_keys(world->offs);
    for (guint i = 0; i < nodes->len; i++) {
        const HaOff *off = ha_world_off(world, nodes->pdata[i]);
        if (off->state == HA_OFF_RUNNING
            && !same_run(g_hash_table_lookup(crm->power, off->node), off))
            know_run(crm, off->node, off->boot, off->manager, off->deadline_s,
                     env->now(env).boot_ms);
    }
}

/* Begun by a manager that is gone, or by a test that was cut short: it may live until its time is
 * over, counted from when we saw it, for no clock is shared. Returns: whether it was ended. */
static bool
wait_out(Crm *crm, int64_t now_ms, const HaOff *off, HaCommit *commit, GPtrArray *events)
{
    CrmPower *known = g_hash_table_lookup(crm->power, off->node);

    if (!same_run(known, off))
        known = know_run(crm, off->node, off->boot, off->manager, off->deadline_s, now_ms);
    int64_t over_ms = known->seen_ms + HA_OFF_RUN_MS + FOREIGN_SLACK_MS;
    if (now_ms < over_ms) {
        crm->wake_ms = MIN(crm->wake_ms, over_ms);
        return false;
    }
    add_off(commit, off->node, off->boot, off->manager, HA_OFF_FAILED, off->deadline_s);
    g_ptr_array_add(events,
                    ha_event_new(HA_EVENT_POWER_FAILED, HA_F_NODE, off->node, HA_F_REASON,
                                 "the CRM that began it is gone, and it has timed out", HA_F_END));
    return true;
}

/* S35: what said that it is off proves nothing any more. */
static void
distrust(HaRound *round, const char *node)
{
    g_autoptr(HaFenceConfig) config = ha_fence_parse(round->world->fence_text);
    g_autoptr(HaFenceTrust) trust = ha_fence_trust_parse(round->world->fence_status_text);
    bool any = false;

    for (guint i = 0; ha_fence_device(config, node, i) != NULL; i++) {
        if (!ha_fence_trusted(config, trust, node, i))
            continue;
        g_autofree char *digest = ha_fence_digest(config, node, i);
        ha_fence_trust_set(trust, node, ha_fence_device(config, node, i), digest,
                           round->world->wall_s,
                           "it reported the node as off while the node was running");
        any = true;
    }
    if (!any)
        return;
    HaChange *change = ha_commit_add(round->commit, HA_CHANGE_FENCE_STATUS, NULL);
    change->text = ha_fence_trust_text(trust);
    change->version = round->world->fence_status_version;
}

/* It is on record as off, and here it is. A node that has booted says so with its first update;
 * only one that does not is the one that was said to be off. */
static void
sign_of_life(HaRound *round, const HaOff *off)
{
    CrmPower *known = g_hash_table_lookup(round->crm->power, off->node);

    if (!same_run(known, off))
        known = know_run(round->crm, off->node, off->boot, off->manager, off->deadline_s,
                         round->now_ms);
    if (known->lied_ms == 0)
        known->lied_ms = round->now_ms;
    if (round->now_ms - known->lied_ms < HELLO_MS) {
        round->power_runs = true;
        return;
    }
    distrust(round, off->node);
    if (!known->lied)
        round_emit(round, ha_event_new(HA_EVENT_POWER_LIED, HA_F_NODE, off->node, HA_F_END));
    known->lied = true;
}

void
round_power_step(HaRound *round)
{
    if (round->world->offs == NULL)
        return;
    g_autoptr(GPtrArray) nodes = q_sorted_keys(round->world->offs);
    for (guint i = 0; i < nodes->len; i++) {
        const HaOff *off = ha_world_off(round->world, nodes->pdata[i]);
        CrmPower *known = g_hash_table_lookup(round->crm->power, off->node);
        if (off->state == HA_OFF_RUNNING) {
            round->power_runs = true;
            if (same_run(known, off) && known->own && round->env->power != NULL)
                carry_on(round->crm, round->env, round->world, off, round->commit, round->events);
            else
                wait_out(round->crm, round->now_ms, off, round->commit, round->events);
        } else if (round_power_lied(round, off->node)) {
            sign_of_life(round, off);
        } else if (known != NULL) {
            known->lied_ms = 0;
        }
    }
}

/* With "qm recover --node-is-off", for a VM that this grant of @lease protects. */
static bool
is_stated_off(const HaRound *round, const HaLeaseView *lease)
{
    GHashTableIter iter;
    gpointer sid;

    g_hash_table_iter_init(&iter, round->status->services); /* any: the order does not matter */
    while (g_hash_table_iter_next(&iter, &sid, NULL)) {
        const HaConfig *config = ha_world_config(round->world, sid);
        const HaRun *run = config != NULL ? config->run : NULL;

        if (run != NULL && run->stated_dead && g_str_equal(run->node, lease->node)
            && ha_generation_compare(run->guard, lease->generation) == 0)
            return true;
    }
    return false;
}

bool
round_power_only(const HaRound *round, const char *node)
{
    const HaLeaseView *lease = ha_world_agent_lease(round->world, node);
    const HaOff *off = ha_world_off(round->world, node);

    return round->world->datacenter->fencing == HA_FENCING_HARDWARE && lease != NULL
           && (lease->state == HA_LEASE_HELD || lease->state == HA_LEASE_LAPSED)
           && !(off != NULL && off->state == HA_OFF_DONE && g_str_equal(off->boot, lease->boot))
           && !is_stated_off(round, lease);
}

/* ------------------------------------------------------------------ when the master is lost */

/* Returns: how many online nodes come before @node by name; -1: it is not online */
static int
online_rank(const HaWorld *world, const char *node)
{
    g_autoptr(GPtrArray) names = q_sorted_keys(world->nodes);
    int rank = 0;

    for (guint i = 0; i < names->len; i++) {
        if (!ha_world_online(world, names->pdata[i]))
            continue;
        if (g_str_equal(names->pdata[i], node))
            return rank;
        rank++;
    }
    return -1;
}

/*
 * The first node by name begins the run, and repeats it after a failure. It may be in its grace
 * period (S59) or have no CRM, so each further node waits one turn longer and then begins the first
 * run itself. The commit admits only one run at a time.
 */
static bool
is_our_turn(Crm *crm, HaEnv *env, const HaWorld *world, bool is_retry)
{
    int rank = online_rank(world, env->node);
    int64_t turn_ms = crm->master_lost_ms + (int64_t)rank * TURN_MS;

    if (rank <= 0 || is_retry)
        return rank == 0;
    if (env->now(env).boot_ms >= turn_ms)
        return true;
    crm->wake_ms = MIN(crm->wake_ms, turn_ms);
    return false;
}

static void
commit_alone(Crm *crm, HaEnv *env, HaCommit *commit, GPtrArray *events)
{
    g_autoptr(GError) error = NULL;

    commit->id = ++crm->commit_id;
    HaOutcome outcome = env->commit(env, commit, &error);
    if (outcome != HA_PENDING)
        crm_power_decided(crm, outcome);
    if (outcome == HA_REFUSED)
        return;
    crm->events = g_ptr_array_ref(events);
    crm->commit_pending = outcome == HA_PENDING;
    if (outcome == HA_DONE) {
        for (guint i = 0; i < events->len; i++)
            env->emit(env, events->pdata[i]);
        g_clear_pointer(&crm->events, g_ptr_array_unref);
    }
}

/* Only who began a run knows its end, and whoever has seen it longest knows first that its time is
 * over. A master that was there for neither would wait for it from the beginning. */
static bool
end_runs(Crm *crm, HaEnv *env, const HaWorld *world, HaCommit *commit, GPtrArray *events)
{
    g_autoptr(GPtrArray) nodes = q_sorted_keys(world->offs);
    int64_t now_ms = env->now(env).boot_ms;
    bool any = false;

    for (guint i = 0; i < nodes->len; i++) {
        const HaOff *off = ha_world_off(world, nodes->pdata[i]);
        const CrmPower *known = g_hash_table_lookup(crm->power, off->node);
        if (off->state != HA_OFF_RUNNING)
            continue;
        bool ended = same_run(known, off) && known->own
                         ? carry_on(crm, env, world, off, commit, events)
                         : wait_out(crm, now_ms, off, commit, events);
        any = any || ended;
    }
    return any;
}

static bool
begin_for_master(Crm *crm, HaEnv *env, const HaWorld *world, HaCommit *commit, GPtrArray *events)
{
    const HaLeaseView *lease = g_hash_table_lookup(world->leases, HA_MANAGER_LEASE);

    /* S37: nobody looks twice here, so most of the weight is left to its leases. */
    if (!devices_used(env, world) || !master_is_lost(env, world)
        || !is_worth_it(world->status, world, lease->node) || ha_world_most_are_away(world)
        || extra_tolerance_ms(env, world, lease->node) > 0)
        return false;
    const HaOff *off = ha_world_off(world, lease->node);
    if (off != NULL
        && (off->state == HA_OFF_RUNNING
            || (off->state == HA_OFF_DONE && g_str_equal(off->boot, lease->boot))))
        return false;
    bool is_retry = off != NULL && ha_generation_compare(off->manager, lease->generation) == 0;
    return is_our_turn(crm, env, world, is_retry)
           && begin(crm, env, world, HA_MANAGER_LEASE, lease, lease->generation, commit, events);
}

void
crm_power_depose(Crm *crm, HaEnv *env, const HaWorld *world)
{
    if (env->power == NULL || world->offs == NULL
        || (g_hash_table_size(world->offs) == 0 && !master_is_lost(env, world)))
        return;
    g_autoptr(HaCommit) commit = ha_commit_new(NULL, (HaGeneration){ 0, 0 });
    g_autoptr(GPtrArray) events = g_ptr_array_new_with_free_func((GDestroyNotify)ha_event_free);
    bool any = end_runs(crm, env, world, commit, events);

    if (begin_for_master(crm, env, world, commit, events) || any)
        commit_alone(crm, env, commit, events);
}

void
crm_power_put(const Crm *crm, GString *out)
{
    g_autoptr(GPtrArray) nodes = q_sorted_keys(crm->power);

    ha_put_name(out, "power");
    g_string_append_c(out, '{');
    for (guint i = 0; i < nodes->len; i++)
        ha_put_record(out, nodes->pdata[i], fields,
                      g_hash_table_lookup(crm->power, nodes->pdata[i]));
    g_string_append_c(out, '}');
}

void
crm_power_restore(Crm *crm, JsonObject *object)
{
    g_autoptr(GList) nodes = object != NULL ? json_object_get_members(object) : NULL;

    for (GList *item = nodes; item != NULL; item = item->next) {
        JsonObject *row = q_json_object(object, item->data);
        if (row != NULL)
            g_hash_table_replace(crm->power, g_strdup(item->data),
                                 q_json_fields_new(fields, row, sizeof(CrmPower)));
    }
}
