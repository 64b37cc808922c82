#include "ha/core/crm_priv.h"
#include "ha/core/json_out.h"

/*
 * A master that keeps its lease and decides nothing stops HA for the whole cluster. So it resigns
 * when it cannot commit, and when its node cannot write: its record of decisions would be lost, and
 * a node with a failed disk is likely to fail altogether.
 */
enum {
    STUCK_MS = 8000,    /* of renewals that were heard while nothing could be committed */
    HEARD_MS = 2000,    /* a renewal that takes longer shows an outage */
    STAND_BY_MS = 5000, /* the lease is left to the other nodes for this long */
};

static const char *
own_disk_fault(const HaEnv *env, const HaWorld *world)
{
    const HaNode *self = ha_world_node(world, env->node);

    /* A node that cannot write its database has no quorum, and sees no other node as online. */
    return self != NULL && (!world->quorate || ha_world_has_other_writable(world, env->node))
               ? self->cannot_write
               : NULL;
}

void
crm_note_progress(Crm *crm, HaEnv *env, bool works)
{
    if (works) {
        crm->resign.stuck_ms = 0;
    } else if (crm->resign.stuck_ms == 0) {
        crm->resign.stuck_ms = env->now(env).boot_ms;
    }
}

const char *
crm_must_resign(Crm *crm, HaEnv *env, const HaWorld *world)
{
    const char *disk = own_disk_fault(env, world);

    crm->resign.last_resort = crm->resign.last_resort && disk != NULL;
    if (disk != NULL && !crm->resign.last_resort) {
        return disk;
    }
    /* A network outage does not count: no renewal is heard, and the lease expires by itself. */
    int64_t now_ms = env->now(env).boot_ms;
    if (crm->resign.stuck_ms != 0
        && now_ms - crm->lease.heard.boot_ms > (int64_t)env->timing->renew_ms + HEARD_MS) {
        crm->resign.stuck_ms = now_ms;
    }
    if (crm->resign.stuck_ms != 0 && crm->lease.heard.boot_ms - crm->resign.stuck_ms >= STUCK_MS
        && g_hash_table_size(world->nodes) > 1) {
        crm->resign.resigned = true;
        return "it cannot commit its decisions";
    }
    return NULL;
}

bool
crm_stands_by(Crm *crm, HaEnv *env, const HaWorld *world)
{
    const HaLeaseView *lease = g_hash_table_lookup(world->leases, HA_MANAGER_LEASE);
    bool has_disk_fault = own_disk_fault(env, world) != NULL;
    int64_t now_ms = env->now(env).boot_ms;

    if (crm->has_lease) {
        return false;
    }
    if (!has_disk_fault && !crm->resign.resigned) {
        crm->resign = (CrmResign){ 0 };
        return false;
    }
    if (lease != NULL && lease->state == HA_LEASE_HELD && !g_str_equal(lease->node, env->node)) {
        crm->resign = (CrmResign){ 0 };
        return has_disk_fault;
    }
    if (crm->resign.vacant_ms == 0) {
        crm->resign.vacant_ms = now_ms;
    }
    if (now_ms - crm->resign.vacant_ms < STAND_BY_MS) {
        return true;
    }
    crm->resign.last_resort = has_disk_fault;
    return false;
}

void
crm_resign_put(const Crm *crm, GString *out)
{
    ha_put_int(out, "stuck_ms", crm->resign.stuck_ms, 0);
    ha_put_int(out, "vacant_ms", crm->resign.vacant_ms, 0);
    ha_put_int(out, "resigned", crm->resign.resigned, 0);
    ha_put_int(out, "last_resort", crm->resign.last_resort, 0);
}

void
crm_resign_restore(Crm *crm, JsonObject *memory)
{
    crm->resign = (CrmResign){ .stuck_ms = q_json_int(memory, "stuck_ms", 0),
                               .vacant_ms = q_json_int(memory, "vacant_ms", 0),
                               .resigned = q_json_bool(memory, "resigned", false),
                               .last_resort = q_json_bool(memory, "last_resort", false) };
}
