#include "ha/core/crm/crm_priv.h"
#include "base/disk_stall.h"
#include "ha/core/model/json_out.h"

/*
 * A master that keeps its lease and decides nothing stops HA for the whole cluster. So it resigns
 * when it cannot commit, and when its node cannot write: its record of decisions would be lost, and
 * a node with a failed disk is likely to fail altogether.
 *
 * Disks that stall again and again would pass the role around. So a master resigns at once only for
 * the cluster's first stall in a while. It sits out those that follow, unless one lasts.
 */
enum {
    STUCK_MS = 8000,    /* of renewals that were heard while nothing could be committed */
    HEARD_MS = 2000,    /* a renewal that takes longer shows an outage */
    STAND_BY_MS = 5000, /* the lease is left to the other nodes for this long */
    STALL_MS = 30000,   /* a stall that lasts this long counts as a failed disk */
    STUCK_COMMITS = 8,  /* an epoch and a decision take up to five in a row */
    DOUBLINGS_MAX = 6,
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

static bool
is_stalled(const HaWorld *world, const char *name)
{
    const HaNode *node = ha_world_node(world, name);

    return node != NULL && disk_stall_is_cause(node->cannot_write);
}

static bool
is_any_stalled(const HaWorld *world)
{
    GHashTableIter iter;
    gpointer name;

    g_hash_table_iter_init(&iter, world->nodes); /* any: the order does not matter */
    while (g_hash_table_iter_next(&iter, &name, NULL)) {
        if (is_stalled(world, name)) {
            return true;
        }
    }
    return false;
}

/* For the master. Returns: whether its disk is stalled, and it stays in office all the same */
static bool
sits_out_stall(Crm *crm, HaEnv *env, const HaWorld *world)
{
    CrmStalls *stalls = &crm->stalls;
    int64_t now_ms = env->now(env).boot_ms;

    if (!is_stalled(world, env->node)) {
        stalls->own_ms = 0;
        return false;
    }
    if (stalls->own_ms == 0 && stalls->seen_ms != 0
        && now_ms - stalls->seen_ms < (int64_t)DISK_STALL_QUIET_MS) {
        stalls->own_ms = now_ms;
    }
    return stalls->own_ms != 0 && now_ms - stalls->own_ms < STALL_MS;
}

void
crm_note_stalls(Crm *crm, HaEnv *env, const HaWorld *world)
{
    if (crm->state != CRM_MASTER) {
        crm->stalls.own_ms = 0;
    }
    if (is_any_stalled(world)) {
        crm->stalls.seen_ms = env->now(env).boot_ms;
    }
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

static int
slowest_commit_ms(const HaWorld *world)
{
    GHashTableIter iter;
    gpointer node;
    int ms = 0;

    g_hash_table_iter_init(&iter, world->nodes); /* a maximum: in any order */
    while (g_hash_table_iter_next(&iter, NULL, &node)) {
        ms = MAX(ms, ((const HaNode *)node)->readiness.commit_ms);
    }
    return ms;
}

/* How long the master may be stuck. No other master could commit either while the majority waits
 * for a slow disk. So a stall or slow commits extend the time, and each resignation doubles it. */
static int64_t
stuck_limit_ms(Crm *crm, const HaWorld *world)
{
    CrmStalls *stalls = &crm->stalls;
    bool has_stalled = is_any_stalled(world) || stalls->seen_ms >= crm->resign.stuck_ms;

    if (crm->resign.stuck_ms - stalls->gave_up_ms >= (int64_t)DISK_STALL_QUIET_MS) {
        stalls->gave_up = 0;
    }
    int64_t limit_ms =
        MAX(has_stalled ? STALL_MS : STUCK_MS, (int64_t)STUCK_COMMITS * slowest_commit_ms(world));
    return limit_ms << MIN(stalls->gave_up, DOUBLINGS_MAX);
}

const char *
crm_must_resign(Crm *crm, HaEnv *env, const HaWorld *world)
{
    const char *disk = own_disk_fault(env, world);
    bool waits = sits_out_stall(crm, env, world);

    crm->resign.last_resort = crm->resign.last_resort && disk != NULL;
    if (disk != NULL && !waits && !crm->resign.last_resort) {
        return disk;
    }
    /* A network outage does not count: no renewal is heard, and the lease expires by itself. */
    int64_t now_ms = env->now(env).boot_ms;
    if (crm->resign.stuck_ms != 0
        && now_ms - crm->lease.heard.boot_ms > (int64_t)env->timing->renew_ms + HEARD_MS) {
        crm->resign.stuck_ms = now_ms;
    }
    if (crm->resign.stuck_ms != 0
        && crm->lease.heard.boot_ms - crm->resign.stuck_ms >= stuck_limit_ms(crm, world)
        && g_hash_table_size(world->nodes) > 1) {
        crm->resign.resigned = true;
        crm->stalls.gave_up++;
        crm->stalls.gave_up_ms = now_ms;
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

    /* A slow disk may count as stalled by the time that a requested grant is committed. Left
     * unused, that grant would keep the other nodes out, and be requested again after each stall.
     */
    bool is_granted = crm->has_asked && lease != NULL && lease->state == HA_LEASE_HELD
                      && g_str_equal(lease->node, env->node);
    if (crm->has_lease || is_granted) {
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

static const QJsonField fields[] = {
    Q_JSON_FIELD(Crm, resign.stuck_ms, "stuck_ms", Q_FIELD_INT),
    Q_JSON_FIELD(Crm, resign.vacant_ms, "vacant_ms", Q_FIELD_INT),
    Q_JSON_FIELD(Crm, resign.resigned, "resigned", Q_FIELD_BOOL),
    Q_JSON_FIELD(Crm, resign.last_resort, "last_resort", Q_FIELD_BOOL),
    Q_JSON_FIELD(Crm, stalls.seen_ms, "stall_seen_ms", Q_FIELD_INT),
    Q_JSON_FIELD(Crm, stalls.own_ms, "own_stall_ms", Q_FIELD_INT),
    Q_JSON_FIELD(Crm, stalls.gave_up_ms, "gave_up_ms", Q_FIELD_INT),
    Q_JSON_FIELD(Crm, stalls.gave_up, "gave_up", Q_FIELD_INT, .max = DOUBLINGS_MAX),
    { 0 },
};

void
crm_resign_put(const Crm *crm, GString *out)
{
    ha_put_fields(out, fields, crm);
}

void
crm_resign_restore(Crm *crm, JsonObject *memory)
{
    q_json_fields_read(fields, memory, crm);
}
