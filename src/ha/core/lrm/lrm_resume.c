#include "ha/core/lrm/lrm_priv.h"

/*
 * The main loop's side of suspension: it finds in the committed state whether a suspended VM is to
 * be resumed or killed, takes a new lease, and commits the RESUME (safety.md S56, S58).
 */

enum { RESUMES_MAX = 200 }; /* in one update */

static void
update_policy(Lrm *lrm, const HaWorld *world)
{
    if (world->error != NULL) {
        return; /* the last one stands */
    }
    if (!lrm->has_policy || world->lineage != lrm->lineage) {
        lrm->lineage = world->lineage;
        lrm->has_policy = true;
        lease_loop_set_policy(lrm->loop, world->lineage);
    }
}

bool
lrm_is_suspended(const Lrm *lrm, const char *sid)
{
    return ha_suspended_find(lrm->suspended, sid) != NULL;
}

static const char *
record_obstacle(const HaEnv *env, const HaWorld *world, const HaSuspended *vm)
{
    const HaConfig *config = ha_world_config(world, vm->sid);
    const HaRun *run = config != NULL ? config->run : NULL;

    if (world->lineage != vm->lineage) {
        return "the cluster was recovered by force, so it may have run on another node";
    }
    if (config == NULL || config->node == NULL) {
        return "its configuration was removed";
    }
    if (!g_str_equal(config->node, env->node)) {
        return "it was recovered or migrated to another node";
    }
    if (run == NULL || !g_str_equal(run->start_id, vm->start_id) || run->is_void) {
        return "it was declared dead while this node was unreachable";
    }
    return NULL;
}

/* Returns: why @vm cannot be resumed; NULL: nothing is known against it */
static const char *
obstacle(const Lrm *lrm, const HaEnv *env, const HaWorld *world, const HaSuspended *vm)
{
    if (lrm->shutdown_requested && lrm->shutdown != HA_SHUTDOWN_DAEMON) {
        return "this node is shutting down";
    }
    if (!g_hash_table_contains(world->local->running, vm->sid)) {
        return "its QEMU process was stopped or has died";
    }
    return world->quorate && world->error == NULL ? record_obstacle(env, world, vm) : NULL;
}

static void
add_resume(const Lrm *lrm, HaCommit *commit, const HaConfig *config, const HaSuspended *vm)
{
    HaChange *change =
        ha_commit_add(commit, config->run->migrating ? HA_CHANGE_ABORT : HA_CHANGE_RESUME, vm->sid);

    change->start_id = g_strdup(vm->start_id);
    change->from = g_strdup(config->node);
    change->version = config->version;
    change->generation = lrm->lease.generation;
    change->lineage = vm->lineage;
}

/* Only the committed guard shows that a RESUME took effect: its outcome may be unknown. */
static void
commit_resumes(Lrm *lrm, HaEnv *env, const HaWorld *world, const GPtrArray *vms)
{
    HaGeneration generation = lrm->lease.generation;
    g_autoptr(HaCommit) commit = ha_commit_new(lrm->lease_name, generation);
    g_autoptr(GError) error = NULL;

    for (guint i = 0; i < vms->len; i++) {
        const HaSuspended *vm = vms->pdata[i];
        const HaConfig *config = ha_world_config(world, vm->sid);

        if (ha_generation_compare(config->run->guard, generation) == 0) {
            lease_loop_resume(lrm->loop, vm->sid, generation);
            g_hash_table_remove(lrm->known_down, vm->sid);
        } else if (commit->changes->len < RESUMES_MAX) {
            add_resume(lrm, commit, config, vm);
        }
    }
    if (commit->changes->len > 0 && lrm->resume_commit == 0) {
        commit->id = ++lrm->commits;
        if (env->commit(env, commit, &error) == HA_PENDING) {
            lrm->resume_commit = commit->id;
        }
    }
}

static void
read_suspended(Lrm *lrm)
{
    g_clear_pointer(&lrm->suspended, g_ptr_array_unref);
    if (lrm->lease.suspended > 0) {
        lrm->suspended = lease_loop_suspended(lrm->loop);
        lrm->quiet_version = 0;
    }
}

bool
lrm_resume(Lrm *lrm, HaEnv *env, const HaWorld *world)
{
    bool is_under_way = false;

    update_policy(lrm, world);
    read_suspended(lrm);
    if (lrm->suspended == NULL || lrm->ending) {
        return false;
    }
    g_autoptr(GPtrArray) resumable = g_ptr_array_new();
    for (guint i = 0; i < lrm->suspended->len; i++) {
        HaSuspended *vm = lrm->suspended->pdata[i];
        const char *why = vm->phase == HA_VM_SUSPENDED ? obstacle(lrm, env, world, vm) : NULL;

        if (why != NULL) {
            lease_loop_discard(lrm->loop, vm->sid, why);
        } else if (vm->phase == HA_VM_SUSPENDED) {
            g_ptr_array_add(resumable, vm);
        } else {
            is_under_way = is_under_way || vm->phase != HA_VM_DYING;
        }
    }
    lrm_follow_lease(lrm, lease_loop_check_in(lrm->loop));
    if (resumable->len == 0 || (lrm->shutdown_requested && !lrm->has_lease)) {
        return is_under_way && lrm->has_lease;
    }
    if (world->quorate && world->error == NULL && !lrm->lost && lrm_hold(lrm, env, world)) {
        commit_resumes(lrm, env, world, resumable);
        lrm_follow_lease(lrm, lease_loop_check_in(lrm->loop));
    }
    return true;
}

bool
lrm_leaves_suspended(const Lrm *lrm)
{
    return lrm->shutdown_requested && lrm->shutdown == HA_SHUTDOWN_DAEMON && !lrm->has_lease
           && !lrm->ending && lrm->lease.suspended > 0;
}
