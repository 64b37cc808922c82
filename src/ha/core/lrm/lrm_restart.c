#include "ha/core/lrm/lrm_priv.h"

/*
 * How the LRM exits while its host stays up (A4).
 *
 * It prefers to have its services frozen and to release the lease, because its VMs then run on for
 * any length of time. That needs quorum and watchdogd. If those are being restarted too, the
 * service manager starts them again only after the LRM has exited, and waiting would let the lease
 * expire. So an LRM that expects a successor exits with the lease held, and the successor continues
 * it (S18). To the safety rules this is a crash: without a successor, the watchdog resets the host.
 */

enum {
    SUCCESSOR_START_MS = 1500, /* with less of the lease left, the VMs are suspended instead */
    MASTER_WAIT_MS = 3000,
};

static bool
stops_alone(const Lrm *lrm)
{
    return lrm->shutdown_requested && lrm->shutdown == HA_SHUTDOWN_DAEMON;
}

static bool
can_commit(const HaWorld *world)
{
    return world->quorate && world->error == NULL;
}

/* The last renewal, as a successor would derive it from the deadline that watchdogd keeps. */
static HaTime
renewal_on_record(const HaEnv *env, const HaWorld *world)
{
    return ha_time_after(world->local->deadline, -(int64_t)env->timing->fires_ms);
}

/* It has not stored the deadlines of the last two renewals. */
static bool
watchdogd_is_down(const Lrm *lrm, const HaEnv *env, const HaWorld *world)
{
    return ha_elapsed_ms(renewal_on_record(env, world), lrm->lease.heard)
           > 3L * env->timing->renew_ms / 2;
}

static bool
successor_can_continue(const Lrm *lrm, HaEnv *env, const HaWorld *world)
{
    return ha_generation_compare(world->local->owner, lrm->lease.generation) == 0
           && ha_elapsed_ms(renewal_on_record(env, world), env->now(env)) + SUCCESSOR_START_MS
                  <= env->timing->local_end_ms;
}

/* The master freezes no service that is on its way from or to this node. */
static bool
has_migration(const Lrm *lrm, const HaEnv *env)
{
    GHashTableIter iter;
    gpointer value;

    if (lrm->view == NULL) {
        return false;
    }
    g_hash_table_iter_init(&iter, lrm->view->services); /* any: the order does not matter */
    while (g_hash_table_iter_next(&iter, NULL, &value)) {
        const HaService *service = value;

        if (service->target != NULL
            && (g_str_equal(service->target, env->node)
                || g_strcmp0(service->node, env->node) == 0)) {
            return true;
        }
    }
    return false;
}

/* Returns: why the LRM does not release its lease before it exits; NULL: it does */
static const char *
release_obstacle(const Lrm *lrm, const HaEnv *env, const HaWorld *world)
{
    if (!can_commit(world)) {
        return "this node has no quorum";
    }
    if (watchdogd_is_down(lrm, env, world)) {
        return "quorate-watchdogd does not respond";
    }
    if (has_migration(lrm, env)) {
        return "a VM is migrating";
    }
    return NULL;
}

bool
lrm_exits_at_once(Lrm *lrm, HaEnv *env, const HaWorld *world)
{
    if (!stops_alone(lrm) || lrm->ending || lrm->lease.suspended > 0) {
        return false;
    }
    if (!lrm->has_lease) {
        return !can_commit(world);
    }
    if (!lrm->expects_successor || !successor_can_continue(lrm, env, world)) {
        return false;
    }
    const char *obstacle = release_obstacle(lrm, env, world);
    if (obstacle == NULL) {
        return false;
    }
    g_autofree char *text =
        g_strdup_printf("exiting without releasing the HA lease, because %s: the watchdog resets "
                        "this host unless quorate-lrmd starts again within seconds",
                        obstacle);
    ha_emit(env, ha_event_new(HA_EVENT_REPORT, HA_F_TEXT, text, HA_F_END));
    return true;
}

/* Any later master freezes the services, because the committed mode asks for it. */
bool
lrm_stops_waiting_for_master(const Lrm *lrm, HaEnv *env, const HaWorld *world)
{
    const HaLrmStatus *filed = g_hash_table_lookup(world->lrm, env->node);

    return stops_alone(lrm) && filed != NULL && filed->mode == HA_MODE_RESTART
           && ha_elapsed_ms(lrm->told_to_leave, env->now(env)) >= MASTER_WAIT_MS
           && !has_migration(lrm, env);
}

void
lrm_restart(Lrm *lrm, HaEnv *env)
{
    lrm->expects_successor = true;
    lrm_shutdown(lrm, env, HA_SHUTDOWN_DAEMON);
}
