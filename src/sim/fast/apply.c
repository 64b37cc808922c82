#include "sim/fast/fast_priv.h"

/* What updates demand and what they change: S23, S34, S40, S44, S45. */

bool
apply_holds(const HaWorld *world, const char *name, HaGeneration generation)
{
    const HaLeaseView *lease = g_hash_table_lookup(world->leases, name);
    return lease != NULL && lease->state == HA_LEASE_HELD
           && ha_generation_compare(lease->generation, generation) == 0;
}

/* The boot under which a node itself was last seen in an open epoch (S34). */
static const char *
boot_of(Fast *fast, const char *node)
{
    for (guint i = 0; i < fast->count; i++) {
        const Host *host = fast->hosts[i];
        if (g_str_equal(host->name, node))
            return host->seen_boot;
    }
    return NULL;
}

bool
apply_is_dead(Fast *fast, const HaWorld *world, const HaRun *run)
{
    if (run == NULL)
        return true;
    return ha_proof_of_death(run, ha_world_agent_lease(world, run->node), boot_of(fast, run->node))
           != HA_ALIVE;
}

void
apply_void(HaConfig *config)
{
    g_clear_pointer(&config->run, ha_run_free);
}

static bool
recover_holds(Fast *fast, const HaWorld *world, const HaConfig *config, const HaChange *change)
{
    if (config == NULL || config->version != change->version
        || g_strcmp0(config->node, change->from) != 0)
        return false;
    if (!change->fenced)
        return config->run == NULL;
    const HaLeaseView *lease = ha_world_agent_lease(world, change->node);
    return lease != NULL && lease->state == HA_LEASE_FENCED
           && ha_generation_compare(lease->generation, change->generation) == 0
           && apply_is_dead(fast, world, config->run);
}

static bool
has_record(const HaConfig *config, const char *start_id)
{
    return config != NULL && config->run != NULL && g_strcmp0(config->run->start_id, start_id) == 0;
}

static bool
change_holds(Fast *fast, const State *state, const HaChange *change)
{
    const HaWorld *world = &state->world;
    const HaOff *off;
    const HaConfig *config =
        change->sid != NULL ? g_hash_table_lookup(world->configs, change->sid) : NULL;
    const HaLeaseView *lease;

    switch (change->kind) {
    case HA_CHANGE_STATUS:
        return change->version == world->status_version;
    case HA_CHANGE_RECOVER:
        return recover_holds(fast, world, config, change);
    case HA_CHANGE_SET_REQUEST:
        return config != NULL && change->version == world->resources_version;
    case HA_CHANGE_COMMANDS:
        return change->version == world->commands_version;
    case HA_CHANGE_RULES:
        return change->version == world->rules_version;
    case HA_CHANGE_GIVE:
        lease = ha_world_agent_lease(world, change->node);
        off = ha_world_off(world, change->node);
        return lease != NULL && lease->state == HA_LEASE_FENCED
               && ha_generation_compare(lease->generation, change->generation) == 0
               && !(off != NULL && off->state == HA_OFF_RUNNING); /* S36 */
    case HA_CHANGE_OFF:
        return power_holds(fast, state, change, boot_of(fast, change->node));
    case HA_CHANGE_FENCE_STATUS:
        return change->version == world->fence_status_version;
    case HA_CHANGE_RESUME:
        return has_record(config, change->start_id) && config->version == change->version
               && g_strcmp0(config->node, change->from) == 0
               && migrate_of(state, change->sid) == NULL;
    case HA_CHANGE_ABORT:
        return has_record(config, change->start_id) && migrate_of(state, change->sid) != NULL;
    case HA_CHANGE_GUARD:
    case HA_CHANGE_RUN_CLEAR:
        return has_record(config, change->start_id);
    default:
        return true;
    }
}

static void
apply_recover(Fast *fast, State *state, const Host *sender, const HaChange *change)
{
    check_recovered(fast, g_hash_table_lookup(state->world.configs, change->sid), change);
    HaConfig *config = state_config(fast, state, change->sid);
    state_set_move(fast, state, change->sid, NULL);
    apply_void(config);
    g_free(config->node);
    config->node = g_strdup(change->to);
    config->version++;
}

/* 31: the master must not take a lease and give it back in a loop. */
static void
count_give(Fast *fast, const char *node)
{
    enum { MOST_GIVES = 200 };
    int64_t since_ms = MAX(fast->disturbed_ms, fast->edited_ms);

    fast->gives = fast->gives_ms == since_ms ? fast->gives + 1 : 1;
    fast->gives_ms = since_ms;
    if (fast->gives > MOST_GIVES)
        fast_violate(fast, 31, "the lease of %s is taken and given back without end", node);
}

static void
apply_change(Fast *fast, State *state, const Host *sender, const HaChange *change)
{
    HaWorld *world = &state->world;
    HaConfig *config;

    switch (change->kind) {
    case HA_CHANGE_STATUS:
        state_set_status(state, ha_status_parse(change->text, NULL));
        state->damaged = false;
        break;
    case HA_CHANGE_LRM_STATUS:
        state_set_lrm(fast, state, change->node, ha_lrm_status_parse(change->text, NULL));
        break;
    case HA_CHANGE_RECOVER:
        apply_recover(fast, state, sender, change);
        break;
    case HA_CHANGE_SET_REQUEST:
        ha_request_parse(change->text, &state_config(fast, state, change->sid)->state);
        world->resources_version++;
        break;
    case HA_CHANGE_COMMANDS:
        g_ptr_array_remove_range(state_commands(state), 0, (guint)change->count);
        break;
    case HA_CHANGE_RULES:
        world->rules_text = fast_keep(fast, g_strdup(change->text), g_free);
        world->rules_version++;
        break;
    case HA_CHANGE_OFF:
        power_apply(fast, state, change);
        break;
    case HA_CHANGE_FENCE_STATUS:
        world->fence_status_text = fast_keep(fast, g_strdup(change->text), g_free);
        world->fence_status_version++;
        break;
    case HA_CHANGE_GIVE: {
        g_autofree char *name = ha_agent_lease(change->node);
        state_lease(fast, state, name)->state = HA_LEASE_FREE;
        count_give(fast, change->node);
        break;
    }
    case HA_CHANGE_ABORT:
        state_set_move(fast, state, change->sid, NULL);
        state_config(fast, state, change->sid)->run->migrating = false;
        break;
    case HA_CHANGE_RESUME:
    case HA_CHANGE_GUARD:
        state_config(fast, state, change->sid)->run->guard = change->generation;
        break;
    case HA_CHANGE_SHUTDOWN:
        state_config(fast, state, change->sid)->disks.shutdown = change->count != 0;
        break;
    case HA_CHANGE_RUN_CLEAR:
        config = state_config(fast, state, change->sid);
        g_clear_pointer(&config->run, ha_run_free);
        break;
    case HA_CHANGE_CLEAR_LOCK:
        config = state_config(fast, state, change->sid);
        g_clear_pointer(&config->lock, g_free);
        break;
    case HA_CHANGE_DROP_GROUP:
        config = state_config(fast, state, change->sid);
        g_clear_pointer(&config->group, g_free);
        config->failback = config->failback && change->text == NULL;
        break;
    case HA_CHANGE_GROUPS:
        world->groups_text = fast_keep(fast, g_strdup(change->text), g_free);
        break;
    }
}

static bool
apply_commit(Fast *fast, Op *op, State *state)
{
    const HaCommit *commit = op->commit;

    if (commit->lease != NULL && !apply_holds(&state->world, commit->lease, commit->generation))
        return false;
    for (guint i = 0; i < commit->changes->len; i++) {
        if (!change_holds(fast, state, commit->changes->pdata[i]))
            return false;
    }
    check_accepted(fast, commit);
    for (guint i = 0; i < commit->changes->len; i++)
        apply_change(fast, state, op->host, commit->changes->pdata[i]);
    return true;
}

/* S40: this path, no record that is not dead, HA: the lease at g. */
static bool
apply_run(Fast *fast, Op *op, State *state)
{
    const Task *task = op->task;
    const HaConfig *found = g_hash_table_lookup(state->world.configs, task->sid);
    g_autofree char *name = ha_agent_lease(op->host->name);

    if (found == NULL || g_strcmp0(found->node, op->host->name) != 0
        || migrate_of(state, task->sid) != NULL || !apply_is_dead(fast, &state->world, found->run)
        || (!ha_generation_none(task->generation)
            && !apply_holds(&state->world, name, task->generation)))
        return false;
    HaConfig *config = state_config(fast, state, task->sid);
    ha_run_free(config->run);
    config->run = g_new0(HaRun, 1);
    config->run->node = g_strdup(op->host->name);
    config->run->boot = g_strdup(task->boot);
    config->run->start_id = g_strdup(task->start_id);
    config->run->guard = task->generation;
    return true;
}

/* An offline move, refused while there is a record that is not proven dead (S34, S45). */
static bool
apply_move(Fast *fast, Op *op, State *state)
{
    const HaConfig *found = g_hash_table_lookup(state->world.configs, op->task->sid);
    g_autofree char *name = ha_agent_lease(op->host->name);

    if (found == NULL || g_strcmp0(found->node, op->host->name) != 0
        || !apply_is_dead(fast, &state->world, found->run)
        || migrate_of(state, op->task->sid) != NULL
        || !apply_holds(&state->world, name, op->task->generation))
        return false;
    HaConfig *config = state_config(fast, state, op->task->sid);
    apply_void(config);
    g_free(config->node);
    config->node = g_strdup(op->task->target);
    config->version++;
    return true;
}

static bool
apply_clear(Fast *fast, Op *op, State *state)
{
    const HaConfig *found = g_hash_table_lookup(state->world.configs, op->task->sid);

    if (found == NULL || found->run == NULL)
        return found != NULL;
    if (!g_str_equal(found->run->start_id, op->task->start_id))
        return false;
    HaConfig *config = state_config(fast, state, op->task->sid);
    g_clear_pointer(&config->run, ha_run_free);
    return true;
}

static bool
apply_release(Fast *fast, Op *op, State *state)
{
    if (!apply_holds(&state->world, op->lease, op->generation))
        return false;
    suspend_check_release(op->host, op->generation);
    state_lease(fast, state, op->lease)->state = HA_LEASE_FREE;
    return true;
}

bool
apply_op(Fast *fast, Op *op, State *state)
{
    if (op->kind != OP_RELEASE && power_refuses(state, op->host->name, op->boot))
        return false;
    switch (op->kind) {
    case OP_COMMIT:
        return apply_commit(fast, op, state);
    case OP_RELEASE:
        return apply_release(fast, op, state);
    case OP_TIMES:
        return times_apply(fast, op, state);
    case OP_RUN:
        return apply_run(fast, op, state);
    case OP_RUN_CLEAR:
        return apply_clear(fast, op, state);
    case OP_MOVE:
        return apply_move(fast, op, state);
    case OP_MIG_PREPARE:
    case OP_MIG_COMMIT:
    case OP_MIG_ABORT:
        return migrate_apply(fast, op, state);
    default:
        return false;
    }
}
