#include "replication/state/sync_record.h"
#include "replication/sync/sync_relay_priv.h"
#include "sys/clock.h"
#include "sys/log.h"
#include "sys/process.h"

/* The relay's timeouts, and the updates of the committed record that they lead to. */

static SyncView
view_of(SyncRelay *relay)
{
    const Pending *oldest = g_queue_peek_head(&relay->pending);
    const GuestProcess *qemu = &relay->options.qemu;
    int64_t now_ms = q_clock_mono_ms();
    int64_t since_ms = MIN(oldest != NULL ? oldest->since_ms : now_ms,
                           relay->full_since_ms != 0 ? relay->full_since_ms : now_ms);
    if (relay->options.record == NULL) {
        since_ms = MAX(since_ms, relay->progress_ms);
    }
    SyncView view = {
        .waited_ms = now_ms - since_ms,
        .timeout_ms = relay->options.timeout_ms,
        .hold_ms = relay->hold_ms,
        .must_leave = relay->reason != NULL,
        .vm_exited = !q_process_alive(qemu->pid, qemu->start_ticks),
    };

    if (view.waited_ms >= view.timeout_ms && !view.vm_exited && !relay->source.holds) {
        g_autofree char *reason =
            g_strdup_printf("node '%s' did not respond within %d s", relay->options.target,
                            (int)(view.timeout_ms / 1000));
        relay->has_timed_out = true;
        relay_set_reason(relay, reason, true);
    }
    return view;
}

static bool
begin_record(const SyncRelayOptions *options, GError **error)
{
    g_autoptr(CfsClient) cfs = cfs_client_connect("quorate-sync", error);

    return cfs != NULL
           && sync_record_begin(cfs, options->vmid, options->record, options->version, error);
}

static bool
withdraw_record(const SyncRelayOptions *options, const char *reason, GError **error)
{
    g_autoptr(CfsClient) cfs = cfs_client_connect("quorate-sync", error);

    return cfs != NULL
           && sync_record_withdraw(cfs, options->vmid, options->record, reason, NULL, error);
}

static void
commit_in_sync(SyncRelay *relay)
{
    const SyncRelayOptions *options = &relay->options;
    g_autoptr(GError) error = NULL;

    g_mutex_unlock(&relay->mutex);
    bool done = options->record == NULL || begin_record(options, &error);
    g_mutex_lock(&relay->mutex);
    relay->committed = done;
    if (done) {
        sync_source_committed(&relay->source);
        relay_complete_writes(relay);
    } else {
        q_prefix_error(&error, "cannot record that the replica is in sync: ");
        relay_set_reason(relay, error->message, true);
    }
    g_cond_broadcast(&relay->changed);
}

/* @warned: (inout) */
static void
commit_alone(SyncRelay *relay, bool *warned)
{
    const SyncRelayOptions *options = &relay->options;
    g_autoptr(GError) error = NULL;

    g_mutex_unlock(&relay->mutex); /* the reason does not change once it is set */
    bool done = options->record == NULL || withdraw_record(options, relay->reason, &error);
    if (!done && !*warned) {
        q_warn("VM %u: writes that the replica lacks wait until the cluster has recorded that it "
               "is out of sync: %s",
               options->vmid, error->message);
        *warned = true;
    }
    g_mutex_lock(&relay->mutex);
    if (done) {
        sync_source_left(&relay->source);
    } else {
        relay_wait_for_change(relay, RELAY_TICK_MS);
    }
}

static void
stop_holding(SyncRelay *relay)
{
    int64_t now_ms = q_clock_mono_ms();

    relay->has_given_up = true;
    relay->full_since_ms = relay->full_since_ms != 0 ? now_ms : 0;
    for (GList *link = relay->pending.head; link != NULL; link = link->next) {
        ((Pending *)link->data)->since_ms = now_ms;
    }
    relay_complete_writes(relay);
    g_cond_broadcast(&relay->changed);
}

static void
yield_to_operation(SyncRelay *relay)
{
    g_autofree char *operation = NULL;

    g_mutex_unlock(&relay->mutex);
    q_file_unlock(guest_sync_lock(relay->options.vmid, &operation));
    g_mutex_lock(&relay->mutex);
    if (operation != NULL) {
        relay_set_reason(relay, operation, false);
    }
}

gpointer
relay_guard(gpointer data)
{
    SyncRelay *relay = data;
    bool warned = false;

    g_mutex_lock(&relay->mutex);
    while (!relay->released) {
        SyncView view = view_of(relay);

        switch (sync_source_next(&relay->source, &view)) {
        case SYNC_WAIT:
            relay_wait_for_change(relay, RELAY_TICK_MS);
            if (relay->options.record != NULL) {
                yield_to_operation(relay);
            }
            break;
        case SYNC_STOP_HOLDING:
            stop_holding(relay);
            break;
        case SYNC_COMMIT_IN_SYNC:
            commit_in_sync(relay);
            break;
        case SYNC_COMMIT_ALONE:
            commit_alone(relay, &warned);
            break;
        case SYNC_RELEASE:
            relay_complete_writes(relay);
            relay->released = true;
            break;
        }
    }
    g_cond_broadcast(&relay->changed);
    g_cond_broadcast(&relay->moved);
    g_mutex_unlock(&relay->mutex);
    g_cancellable_cancel(relay->options.cancel);
    return NULL;
}
