#include <string.h>
#include "guest/migrate/memory_stream.h"
#include "guest/migrate/target_priv.h"
#include "sys/clock.h"

/*
 * Post-copy (S50), where the guest runs: the rest of its memory is still on the source. A QEMU that
 * needs a page of it for a device of its own stands still as a whole, and answers only what may be
 * asked out of band, on a monitor for that alone. Its own TLS would not get through a handshake
 * then: a new stream comes by a socket on this node, through a tunnel of ours.
 */

#define ASK_EACH_MS 500
#define RECOVER_MS 10000   /* for the source to come by a new stream */
#define LAST_DATA_MS 30000 /* for what was under way when the source ended */
#define URGENT_MS 2000
#define LISTEN_EACH_MS 2000 /* between questions to the source while nothing seems wrong */

static bool
lose_memory(const Target *target, GError **error)
{
    return q_set_error(
        error, Q_ERROR_IO,
        "VM %u has stopped: the rest of its memory was on node '%s', and is lost; start it again",
        target->job->call.vmid, target->job->source);
}

/* A node that lost its power closes no connection: QEMU would wait for it for a quarter of an hour,
 * and the guest with it. Under HA the rest of the memory is kept in the gate of the source's lease,
 * which ends with that lease (S41). The lease may be fenced and free again between two looks. */
static bool
is_source_lost(Target *target)
{
    const GuestIncoming *job = target->job;
    g_autofree char *name = g_strdup_printf("ha_agent_%s_lock", job->source);
    g_autoptr(CfsLease) lease =
        migrate_is_guarded(job->call.generation) ? cfs_lease_get(job->call.cfs, name, NULL) : NULL;

    target_look_at_source(target);
    if (target->view.peer_lost || lease == NULL) {
        return target->view.peer_lost;
    }
    if (!migrate_is_guarded(target->source_lease)) {
        target->source_lease = lease->generation;
    }
    return strcmp(lease->state, "held") != 0
           || cfs_generation_compare(lease->generation, target->source_lease) != 0;
}

/* QEMU may not have noticed that the old stream is broken: it is told. That takes it a moment, then
 * it takes a new one. */
static void
offer_socket(Target *target)
{
    const GuestCall *call = &target->job->call;
    g_autofree char *path = qmp_socket_path(call->vmid, MEMORY_SOCKET);
    g_autofree char *uri = g_strconcat("unix:", path, NULL);

    qmp_do(target->urgent, "migrate-pause", NULL, URGENT_MS, NULL);
    if (!qmp_do(target->urgent, "migrate-recover", q_json_with_string("uri", uri), URGENT_MS,
                NULL)) {
        return; /* not yet */
    }
    target->offers++;
    target->asked_ms = q_clock_mono_ms();
    migrate_stamp(call, "the stream broke: waiting for a new connection");
    target_tell_state(target, "recovering", NULL);
}

/* A cut is noticed by who sends: on this side nothing comes, as from a slow one. */
static GuestSourceState
ask_source(Target *target)
{
    GuestSourceState there = target->job->ask_source(target->job->data);

    target->listened_ms = q_clock_mono_ms();
    if (there == GUEST_SOURCE_BROKEN && q_clock_mono_ms() - target->asked_ms > RECOVER_MS) {
        offer_socket(target);
    }
    return there;
}

/* QEMU waits, for a broken stream or only for a slow one.
 * @since_ms: when somebody was last at work to bring the rest
 * Returns: false: the rest is lost */
static bool
recover(Target *target, int64_t *since_ms, GError **error)
{
    GuestSourceState there = ask_source(target);

    target_look_at_qemu(target); /* the source may have ended because all is here meanwhile */
    if (target->view.qemu != MIGRATION_QEMU_INTERRUPTED) {
        return true;
    }
    if (there == GUEST_SOURCE_SENDS) {
        *since_ms = q_clock_mono_ms();
    }
    bool lost = there == GUEST_SOURCE_OVER && target->qmp != NULL; /* by QEMU's own word */
    if (lost || q_clock_mono_ms() - *since_ms > TARGET_MEMORY_MS) {
        return lose_memory(target, error);
    }
    g_usleep(ASK_EACH_MS * 1000);
    return true;
}

bool
target_source_has_ended(Target *target)
{
    int64_t now_ms = q_clock_mono_ms();

    if (now_ms - target->listened_ms <= LISTEN_EACH_MS) {
        return false;
    }
    if (ask_source(target) != GUEST_SOURCE_OVER) {
        target->over_ms = 0;
    } else if (target->over_ms == 0) {
        target->over_ms = now_ms;
    }
    return target->over_ms != 0 && now_ms - target->over_ms > LAST_DATA_MS;
}

bool
target_take_memory(Target *target, GError **error)
{
    int64_t whole_ms = q_clock_mono_ms(); /* when the stream was last seen to flow */

    for (;;) {
        target_look_at_qemu(target);
        if (target->view.qemu != MIGRATION_QEMU_COMPLETED && is_source_lost(target)) {
            return lose_memory(target, error);
        }
        switch (target->view.qemu) {
        case MIGRATION_QEMU_COMPLETED:
            return true;
        case MIGRATION_QEMU_GONE:
        case MIGRATION_QEMU_FAILED:
            return q_set_error(error, Q_ERROR_IO,
                               "VM %u stopped before all of its memory had arrived: start it again",
                               target->job->call.vmid);
        case MIGRATION_QEMU_INTERRUPTED:
            if (!recover(target, &whole_ms, error)) {
                return false;
            }
            break;
        default:
            target_try_run(target);
            whole_ms = q_clock_mono_ms();
            if (target_source_has_ended(target)) {
                return lose_memory(target, error);
            }
            target_wait_a_little(target);
        }
    }
}
