#include "ha/core/lrm/lrm_priv.h"
#include "ha/core/model/shutdown_mode.h"

/*
 * Hosts that go down together, as after a power failure that a battery bridges. Each that is done
 * early would take its vote with it, and the guests of the others would be ended in the middle of
 * their shutdown. So whoever is decisive stays until they are down.
 */

enum {
    SPREAD_MS = 2000, /* until all have said that they go down, too */
    ALONE_MS = 10000, /* nobody has: this is what somebody wants */
    MARK_MS = 10000,  /* for the shutdown flags to be committed */
    MOST_MS = 15 * 60 * 1000,
};

/* Guests of other nodes that would be ended with their lease; @leaving: of one that goes down. */
static bool
others_guard(HaEnv *env, const HaWorld *world, bool *leaving)
{
    GHashTableIter iter;
    gpointer value;
    bool any = false;

    *leaving = false;
    g_hash_table_iter_init(&iter, world->configs); /* all of them: in any order */
    while (g_hash_table_iter_next(&iter, NULL, &value)) {
        const HaRun *run = ((HaConfig *)value)->run;
        const HaNode *node = run != NULL ? ha_world_node(world, run->node) : NULL;
        if (node == NULL || !node->online || g_str_equal(run->node, env->node)
            || ha_generation_none(run->guard) || g_strcmp0(node->boot, run->boot) != 0)
            continue;
        any = true;
        *leaving = *leaving || ha_world_goes_down(world, run->node);
    }
    return any;
}

static bool
is_decisive(HaEnv *env, const HaWorld *world)
{
    g_autoptr(GPtrArray) names = q_sorted_keys(world->nodes);
    int total = 0, left = 0;

    for (guint i = 0; i < names->len; i++) {
        const HaNode *node = ha_world_node(world, names->pdata[i]);
        total += node->weight;
        if (node->online && !g_str_equal(node->name, env->node)
            && !ha_world_goes_down(world, node->name))
            left += node->weight;
    }
    return !ha_world_goes_on(world, left, total);
}

/* ------------------------------------------------------------------ replicated VMs (G7) */

bool
lrm_host_goes_down(const Lrm *lrm)
{
    return lrm->shutdown_requested && lrm->shutdown != HA_SHUTDOWN_DAEMON;
}

/* The status of a node in maintenance does not show whether it is shutting down. */
static bool
quorum_may_end(const HaWorld *world)
{
    g_autofree const HaNode **nodes = q_sorted_values(world->nodes);
    int total = 0, online = 0, left = 0;

    for (guint i = 0; nodes[i] != NULL; i++) {
        bool stays = !ha_world_goes_down(world, nodes[i]->name)
                     && !g_hash_table_contains(world->status->requests, nodes[i]->name);
        total += nodes[i]->weight;
        online += nodes[i]->online ? nodes[i]->weight : 0;
        left += nodes[i]->online && stays ? nodes[i]->weight : 0;
    }
    return left < online && !ha_world_goes_on(world, left, total);
}

/* The node whose departure ends quorum sets the flag for the remaining nodes, which cannot commit
 * it later. It leaves out those of an older release, which would never clear it. */
static bool
lacks_mark(HaEnv *env, const HaWorld *world, const HaConfig *config)
{
    if (!config->disks.replicated || config->disks.shutdown || config->disks.fault != NULL)
        return false;
    return g_strcmp0(config->node, env->node) == 0
           || (config->disks.owner == HA_OWNER_HOME && ha_world_online(world, config->node)
               && is_decisive(env, world));
}

/* A configuration that was moved here by hand keeps the flag. */
static bool
has_stale_mark(HaEnv *env, const HaWorld *world, const HaConfig *config)
{
    return config->disks.shutdown && g_strcmp0(config->node, env->node) == 0
           && config->disks.owner != HA_OWNER_OTHER && config->disks.fault == NULL
           && !quorum_may_end(world)
           && g_strcmp0(world->status->disarm_mode, HA_DISARM_SHUTDOWN) != 0;
}

void
lrm_mark_shutdown(Lrm *lrm, HaEnv *env, const HaWorld *world)
{
    bool down = lrm_host_goes_down(lrm);
    g_autoptr(GHashTable) due = NULL;
    g_autoptr(GError) error = NULL;
    GHashTableIter iter;
    gpointer sid, config;

    /* A refused commit is repeated once in a round. */
    if (!world->quorate || world->error != NULL || lrm->marks_commit != 0
        || (!lrm->counts && (!down || lrm->marks_refused)))
        return;
    due = g_hash_table_new(g_str_hash, g_str_equal);
    g_hash_table_iter_init(&iter, world->configs); /* into a table: in any order */
    while (g_hash_table_iter_next(&iter, &sid, &config)) {
        if (down ? lacks_mark(env, world, config) : has_stale_mark(env, world, config))
            g_hash_table_insert(due, sid, config);
    }
    if (g_hash_table_size(due) == 0)
        return;
    g_autofree const HaConfig **configs = q_sorted_values(due);
    g_autoptr(HaCommit) commit = ha_commit_new(NULL, (HaGeneration){ 0, 0 });
    for (guint i = 0; configs[i] != NULL && i < HA_HISTORIES_MAX; i++) {
        HaChange *change = ha_commit_add(commit, HA_CHANGE_SHUTDOWN, configs[i]->sid);
        change->count = down;
        change->history_version = configs[i]->disks.version;
    }
    commit->id = ++lrm->commits;
    if (env->commit(env, commit, &error) == HA_PENDING)
        lrm->marks_commit = commit->id;
}

/* It also waits for its own status: of two nodes that leave at once, the second then sees that it
 * is decisive. */
bool
lrm_awaits_marks(const Lrm *lrm, HaEnv *env, const HaWorld *world)
{
    GHashTableIter iter;
    gpointer value;

    if (!lrm_host_goes_down(lrm) || !world->quorate || world->error != NULL
        || ha_elapsed_ms(lrm->told_to_leave, env->now(env)) >= MARK_MS)
        return false;
    const HaLrmStatus *filed = g_hash_table_lookup(world->lrm, env->node);
    bool announced = filed != NULL && filed->mode == lrm->mode && filed->host_goes_down;
    g_hash_table_iter_init(&iter, world->configs); /* any: the order does not matter */
    while (g_hash_table_iter_next(&iter, NULL, &value)) {
        const HaConfig *config = value;
        if (config->disks.replicated && (!announced || lacks_mark(env, world, config)))
            return true;
    }
    return false;
}

/* ------------------------------------------------------------------ leaving */

bool
lrm_may_leave(Lrm *lrm, HaEnv *env, const HaWorld *world)
{
    int64_t since_ms = ha_elapsed_ms(lrm->told_to_leave, env->now(env));
    bool leaving;

    if (lrm_awaits_marks(lrm, env, world))
        return false;
    if (lrm->shutdown == HA_SHUTDOWN_DAEMON || !world->quorate || world->error != NULL
        || since_ms >= MOST_MS || !others_guard(env, world, &leaving))
        return true;
    if (since_ms < SPREAD_MS)
        return false;
    if (!is_decisive(env, world) || (!leaving && since_ms >= ALONE_MS))
        return true;
    if (!lrm->stays)
        ha_emit(env, ha_event_new(HA_EVENT_REPORT, HA_F_TEXT,
                                  "delaying the shutdown until the other nodes' VMs are down: "
                                  "they would lose quorum without this node's vote",
                                  HA_F_END));
    lrm->stays = true;
    return false;
}

bool
lrm_has_nowhere_to_go(const Lrm *lrm, HaEnv *env, const HaWorld *world)
{
    g_autoptr(GPtrArray) names = q_sorted_keys(world->nodes);

    if (!lrm->shutdown_requested || lrm->shutdown == HA_SHUTDOWN_DAEMON
        || lrm->mode != HA_MODE_MAINTENANCE || !world->quorate || world->error != NULL
        || ha_elapsed_ms(lrm->told_to_leave, env->now(env)) < SPREAD_MS)
        return false;
    for (guint i = 0; i < names->len; i++) {
        const HaNode *node = ha_world_node(world, names->pdata[i]);
        if (node->online && !g_str_equal(node->name, env->node)
            && !ha_world_goes_down(world, node->name)
            && !g_hash_table_contains(world->status->requests, node->name)
            && ha_world_refusal(world, node->name) == NULL)
            return false;
    }
    return true;
}

/* A4: the VM would be stopped as soon as it has arrived. An abort fails if the migration was
 * committed first (S47). */
void
lrm_abort_arrivals(Lrm *lrm, HaEnv *env, const HaWorld *world)
{
    if (!lrm_host_goes_down(lrm) || !lrm->counts || !world->quorate || world->error != NULL
        || lrm->records_commit != 0)
        return;
    g_autofree const HaService **services = q_sorted_values(world->status->services);
    for (guint i = 0; services[i] != NULL; i++) {
        const HaService *service = services[i];
        const HaConfig *config = ha_world_config(world, service->sid);

        if (service->state != HA_STATE_MIGRATE || g_strcmp0(service->target, env->node) != 0
            || config == NULL || config->run == NULL || !config->run->migrating
            || g_str_equal(config->run->node, env->node))
            continue;
        g_autoptr(HaCommit) commit = ha_commit_new(NULL, (HaGeneration){ 0, 0 });
        g_autoptr(GError) error = NULL;
        HaChange *change = ha_commit_add(commit, HA_CHANGE_ABORT, service->sid);

        change->start_id = g_strdup(config->run->start_id);
        change->from = g_strdup(config->node);
        change->version = config->version;
        commit->id = ++lrm->commits;
        ha_emit(env, ha_event_new(HA_EVENT_REPORT, HA_F_SID, service->sid, HA_F_TEXT,
                                  "aborting its migration: this node is shutting down", HA_F_END));
        if (env->commit(env, commit, &error) == HA_PENDING)
            lrm->records_commit = commit->id;
        return;
    }
}

/* ------------------------------------------------------------------ VMs that cannot migrate */

enum {
    DECISION_MS = 10000, /* for a master to begin the next migration */
    MEASURE_MS = 15000,  /* for a target to measure how little memory its new VMs use */
    LOCK_MS = 30000,     /* for a task to unlock its VM; the lock may have no task */
    MIGRATION_TRIES = 3,
    MIGRATION_TRIES_BY_POLICY = 15, /* 'migrate' asks to avoid a stop: about 12 minutes */
};

bool
lrm_has_jobs(const Lrm *lrm)
{
    for (guint i = 0; i < lrm->workers->len; i++) {
        if (((const Worker *)lrm->workers->pdata[i])->job_id != 0)
            return true;
    }
    return false;
}

/* Its migration is queued or will be retried, or waits for the task that has locked the VM. */
static bool
may_still_migrate(const HaWorld *world, const HaService *service, bool awaits_locks)
{
    const HaConfig *config = ha_world_config(world, service->sid);
    int failed = service->own_move != NULL ? service->own_move->failed : 0;
    bool by_policy = g_str_equal(world->datacenter->shutdown_policy, "migrate");

    if (config == NULL || config->run == NULL
        || failed >= (by_policy ? MIGRATION_TRIES_BY_POLICY : MIGRATION_TRIES))
        return false;
    /* The record of a failure also stays when no target is left for a retry. */
    bool awaits_retry = failed > 0 && world->wall_s <= service->own_move->again_s;
    return service->state == HA_STATE_MIGRATE || service->state == HA_STATE_RELOCATE
           || (service->state == HA_STATE_STARTED
               && (awaits_retry || ((failed > 0 || awaits_locks) && ha_config_is_locked(config))));
}

static bool
any_may_still_migrate(const Lrm *lrm, HaEnv *env, const HaWorld *world)
{
    bool awaits_locks = ha_elapsed_ms(lrm->told_to_leave, env->now(env)) < LOCK_MS;
    GHashTableIter iter;
    gpointer value;

    g_hash_table_iter_init(&iter, lrm->view->services); /* any: the order does not matter */
    while (g_hash_table_iter_next(&iter, NULL, &value)) {
        const HaService *service = value;
        if (g_strcmp0(service->node, env->node) == 0
            && may_still_migrate(world, service, awaits_locks))
            return true;
    }
    return false;
}

bool
lrm_evacuation_has_stalled(Lrm *lrm, HaEnv *env, const HaWorld *world)
{
    if (!lrm_host_goes_down(lrm) || lrm->mode != HA_MODE_MAINTENANCE)
        return false;
    HaTime now = env->now(env);
    const HaLeaseView *master = g_hash_table_lookup(world->leases, HA_MANAGER_LEASE);
    bool has_master = master != NULL && master->state == HA_LEASE_HELD
                      && ha_world_online(world, master->node)
                      && ha_status_node(lrm->view, env->node) == HA_NODE_MAINTENANCE;

    if (lrm_is_migrating(lrm)) {
        lrm->evacuation_seen = now;
        lrm->migration_expected = now;
    } else if (any_may_still_migrate(lrm, env, world)
               && ha_elapsed_ms(lrm->evacuation_seen, now) < MOST_MS) {
        lrm->migration_expected = now;
    }
    int64_t patience_ms = DECISION_MS + (has_master ? 0 : 2 * (int64_t)env->timing->lapse_ms);
    if (ha_elapsed_ms(lrm->told_to_leave, lrm->evacuation_seen) > 0)
        patience_ms += MEASURE_MS;
    return !lrm_has_jobs(lrm) && ha_elapsed_ms(lrm->migration_expected, now) >= patience_ms;
}
