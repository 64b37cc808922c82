#include <unistd.h>
#include "guest/migrate/channels.h"
#include "guest/migrate/source_priv.h"
#include "guest/operation/operation.h"
#include "guest/qemu/writes.h"
#include "sys/clock.h"

/*
 * While the guest's memory flows, and until it is decided whose the guest is. What comes next is
 * always migration_source_next()'s word on what is committed and what QEMU says.
 */

#define SLICE_MS 400   /* of a conversation: others may want QEMU too */
#define EVENT_MS 20    /* until a wish to end it is seen */
#define RECORDS_MS 500 /* between looks at the records while the stream flows */
#define REPORT_MS 1000
#define REPORT_SLOW_MS 10000
#define STALL_MS 10000  /* no byte more for so long: QEMU itself would wait for ever */
#define SWITCH_MS 10000 /* from migrate-continue to its end, beyond the allowed downtime */
#define NO_QUORUM_MS 3000
#define RETRY_MS 100
#define OVERTAKEN_MS 2 /* an ABORT that is refused has mostly been made by another */
#define REFUSALS 3
#define DOWNTIME_S 0.1
#define DOWNTIME_DISKS_S 0.05 /* the guest stands still for the last of its disks, too */
#define DRAIN_LEAST_MS 300    /* for the writes in flight, however low the limit is */
#define SOON_MS 500

/* ------------------------------------------------------------------ the stream */

/* @paced: not all of the limit is for memory */
static int64_t
bandwidth_bytes_s(const Source *source, bool paced)
{
    int64_t speed_mib = guest_get_int(guest_config_main(source->file->config), "migrate_speed", 0);
    int64_t all = source->job->bwlimit_kib_s * 1024;
    int64_t limit = all <= 0 ? MIGRATE_UNLIMITED_BYTES_S
                    : paced  ? guest_pace_memory(source->job->pace, all)
                             : all;

    return speed_mib > 0 ? MIN(limit, speed_mib << 20) : limit;
}

/* Its part of the limit changes with what its disks take, and with the guests that leave too. */
static bool
keep_pace(Source *source, Qmp *qmp, GError **error)
{
    int64_t bytes_s = bandwidth_bytes_s(source, true);

    if (bytes_s == source->memory_bytes_s) {
        return true;
    }
    if (!qmp_do(qmp, "migrate-set-parameters", q_json_with_int("max-bandwidth", bytes_s),
                QMP_COMMAND_MS, error)) {
        return false;
    }
    source->memory_bytes_s = bytes_s;
    return true;
}

static bool
set_downtime(Qmp *qmp, int64_t downtime_ms, GError **error)
{

    return qmp_do(qmp, "migrate-set-parameters", q_json_with_int("downtime-limit", downtime_ms),
                  QMP_COMMAND_MS, error);
}

static bool
set_parameters(Source *source, Qmp *qmp, GError **error)
{
    static const char *const postcopy[] = { "postcopy-ram", NULL };
    static const char *const on[] = { "events",        "late-block-activate",
                                      "return-path",   "pause-before-switchover",
                                      "auto-converge", NULL };
    JsonObject *parameters = json_object_new();

    /* A guest that has gone ahead waits for its memory: it yields to nobody. */
    json_object_set_int_member(parameters, "max-postcopy-bandwidth",
                               bandwidth_bytes_s(source, false));
    json_object_set_int_member(parameters, "cpu-throttle-initial", 20);
    json_object_set_int_member(parameters, "cpu-throttle-increment", 10);
    json_object_set_int_member(parameters, "max-cpu-throttle", MIGRATION_THROTTLE_PERCENT);
    /* QEMU refuses post-copy beside multifd, and has either from an earlier migration. */
    return qmp_do(qmp, "migrate-set-parameters", parameters, QMP_COMMAND_MS, error)
           && migrate_set_capabilities(qmp, on, true, error)
           && migrate_set_capabilities(qmp, postcopy, false, error)
           && migrate_set_channels(qmp, source->channels, error)
           && (!source->job->postcopy || migrate_set_capabilities(qmp, postcopy, true, error))
           && keep_pace(source, qmp, error)
           && set_downtime(qmp, source->convergence.downtime_ms, error);
}

static void
choose_downtime(Source *source)
{
    const char *text = guest_get(guest_config_main(source->file->config), "migrate_downtime");
    double limit_s = text != NULL                      ? g_ascii_strtod(text, NULL)
                     : source->job->copy_disks != NULL ? DOWNTIME_DISKS_S
                                                       : DOWNTIME_S;
    int64_t limit_ms = (int64_t)(limit_s * 1000);

    source->convergence.downtime_ms = MAX(limit_ms, 1);
    source->convergence.cap_ms = MAX(limit_ms, (int64_t)(source->job->max_downtime_s * 1000));
}

/* The journal's entry for the stream lets the VM run again if this task is killed. */
static bool
pause_if_needed(Source *source, Qmp *qmp, GError **error)
{
    if (!source->must_pause) {
        return true;
    }
    migrate_stamp(&source->job->call, "pausing the VM while its memory is sent: without KVM, this "
                                      "QEMU could lose writes to it");
    return qmp_do(qmp, "stop", NULL, QMP_COMMAND_MS, error);
}

bool
migrate_begin_stream(Source *source, GError **error)
{
    const GuestCall *call = &source->job->call;
    Effect streamed = { EFFECT_STREAMED, .subject = source->paused ? "paused" : "running" };
    g_autoptr(Qmp) qmp = operation_record(call->vmid, &streamed, error)
                             ? qmp_connect(call->vmid, QMP_CONNECT_MS, error)
                             : NULL;
    g_autofree char *paused = migrate_paused_path(call->vmid);

    unlink(paused); /* of an earlier one */
    choose_downtime(source);
    if (qmp == NULL || !set_parameters(source, qmp, error)
        || (source->paused && !q_file_write_atomic(paused, "", 0, 0600, error))
        || !migrate_connect(source, qmp, error)) {
        return false;
    }
    source->began_ms = source->moved_ms = source->reported_ms = q_clock_mono_ms();
    source->report_each_ms = REPORT_MS;
    if (migrate_interrupted()) {
        return q_set_error(error, Q_ERROR_CONFLICT, "received interrupt");
    }
    if (!pause_if_needed(source, qmp, error) || !migrate_send(source, qmp, error)) {
        return false;
    }
    source->view.qemu = MIGRATION_QEMU_ACTIVE;
    return true;
}

/* ------------------------------------------------------------------ looking */

static void
report(Source *source, int64_t now_ms)
{
    if ((source->progress.qemu != MIGRATION_QEMU_ACTIVE
         && source->progress.qemu != MIGRATION_QEMU_POSTCOPY)
        || source->progress.total_bytes == 0 /* QEMU has no figures during its setup */
        || now_ms - source->reported_ms < source->report_each_ms) {
        return;
    }
    g_autofree char *text = migration_progress_text(&source->progress);
    g_autofree char *left = migration_time_left_text(&source->progress);
    migrate_stamp(&source->job->call, "%s, time left %s", text, left);
    source->reported_ms = now_ms;
    if (now_ms - source->began_ms > REPORT_SLOW_MS) {
        source->report_each_ms = REPORT_SLOW_MS;
    }
}

static void
judge_convergence(Source *source, Qmp *qmp)
{
    if (source->progress.qemu != MIGRATION_QEMU_ACTIVE || source->view.early) {
        return;
    }
    MigrationVerdict verdict = migration_converges(&source->convergence, &source->progress);
    if (verdict != MIGRATION_CONVERGES && source->job->postcopy) {
        migrate_go_ahead(source, qmp); /* rather than a pause of a second, or a guest that crawls */
        return;
    }
    switch (verdict) {
    case MIGRATION_MORE_DOWNTIME:
        migrate_stamp(&source->job->call,
                      "the VM writes as fast as it is sent: allowing %" G_GINT64_FORMAT
                      " ms of downtime",
                      source->convergence.downtime_ms);
        set_downtime(qmp, source->convergence.downtime_ms, NULL);
        break;
    case MIGRATION_HOPELESS: {
        g_autofree char *dirty = migration_size_text(source->progress.dirty_bytes_s);
        migrate_give_reason(source,
                            "does not converge: the VM writes %s/s, the link carries %.1f MiB/s, "
                            "even with the VM slowed by %d %%; raise the bandwidth limit or "
                            "--max-downtime, migrate when it writes less, or allow --postcopy",
                            dirty, source->progress.mbit_s * 1000 * 1000 / 8 / (1024.0 * 1024),
                            source->progress.throttle_percent);
        source->view.cancel = true;
        break;
    }
    default:
        break;
    }
}

/* QEMU aims at the allowed downtime, and misses it by some. */
static int64_t
switch_limit_ms(const Source *source)
{
    return MAX(source->convergence.cap_ms + source->convergence.downtime_ms, GUEST_CONFIRM_MS);
}

/* Nothing goes on for longer than we bear it; a guest that is paused only because the cluster
 * cannot be asked is soon let go. */
static bool
is_stalled(const Source *source, int64_t now_ms)
{
    if (source->view.fate == MIGRATION_TARGET) {
        return false; /* it is not for us to give up: migrate_look_at_peer() */
    }
    if (source->view.continued) {
        return source->view.qemu != MIGRATION_QEMU_COMPLETED
               && (source->is_switch_overdue
                   || now_ms - source->continued_ms
                          > SWITCH_MS + 2 * source->convergence.downtime_ms);
    }
    return (source->view.qemu == MIGRATION_QEMU_ACTIVE && now_ms - source->moved_ms > STALL_MS)
           || (source->view.qemu == MIGRATION_QEMU_PRE_SWITCHOVER
               && source->view.fate == MIGRATION_UNKNOWN
               && now_ms - source->moved_ms > NO_QUORUM_MS);
}

static void
explain_overdue(Source *source)
{
    if (source->is_switch_overdue) {
        migrate_give_reason(
            source,
            "the rest of the memory did not reach node '%s' within %" G_GINT64_FORMAT
            " ms of downtime; check the network, or raise --max-downtime",
            source->job->target, switch_limit_ms(source));
    }
}

static void
judge_stall(Source *source, int64_t now_ms)
{
    source->view.stalled = is_stalled(source, now_ms);
    if (source->view.stalled) {
        explain_overdue(source);
        migrate_give_reason(source, "no progress for %d s: is the network to node '%s' cut?",
                            STALL_MS / 1000, source->job->target);
    }
}

static void
judge_progress(Source *source)
{
    int64_t now_ms = q_clock_mono_ms();

    if (source->progress.transferred_bytes != source->moved_bytes
        || source->view.qemu == MIGRATION_QEMU_NONE) {
        source->moved_bytes = source->progress.transferred_bytes;
        source->moved_ms = now_ms;
    }
    judge_stall(source, now_ms);
    report(source, now_ms);
}

/* Behind a relay, QEMU only knows that its local socket was closed. */
static void
explain_failure(Source *source)
{
    g_autofree char *relayed =
        source->channels > 0 && source->socket != NULL ? channels_failure(source->socket) : NULL;
    const char *cause = relayed != NULL ? relayed : source->progress.error;

    explain_overdue(source);
    if (cause != NULL) {
        migrate_give_reason(source, "the stream to node '%s' has failed: %s", source->job->target,
                            cause);
    }
}

static void
look_at_qemu(Source *source, Qmp *qmp)
{
    if (qmp != NULL) {
        MigrationProgress progress = { 0 };

        if (migrate_query_source(qmp, &progress, NULL)) {
            migration_progress_clear(&source->progress);
            source->progress = progress;
            source->view.qemu = progress.qemu;
            if (progress.qemu == MIGRATION_QEMU_COMPLETED) {
                source->switch_deadline_ms = 0;
            }
            if (progress.qemu == MIGRATION_QEMU_FAILED) {
                explain_failure(source);
            }
            if (progress.qemu == MIGRATION_QEMU_ACTIVE && !source->view.cancel) {
                keep_pace(source, qmp, NULL); /* or at the next look */
            }
            judge_progress(source);
            judge_convergence(source, qmp);
            migrate_look_at_peer(source, qmp);
            return;
        }
    }
    migrate_look_at_peer(source, NULL);
    if (guest_process_wait(&source->process, 0)) {
        source->view.qemu = MIGRATION_QEMU_GONE;
        migrate_give_reason(source, "the VM has stopped");
    } else if (source->view.continued) {
        /* It answers nobody while it sends the last of the memory, however long that takes. */
        judge_stall(source, q_clock_mono_ms());
    }
}

static void
look_at_records(Source *source)
{
    int64_t now_ms = q_clock_mono_ms();
    bool flowing = source->view.qemu == MIGRATION_QEMU_ACTIVE && !source->view.cancel;

    if (flowing && now_ms - source->records_ms < RECORDS_MS) {
        return;
    }
    source->records_ms = now_ms;
    source->view.fate = migrate_fate(&source->migration);
}

/* ------------------------------------------------------------------ acting */

void
migrate_decide(Source *source, bool commit)
{
    g_autoptr(GError) failed = NULL;

    source->view.asked = source->view.asked || (commit && source->view.early);
    bool done = commit ? migrate_commit(&source->migration, false, &failed)
                       : migrate_abort(&source->migration, &failed);

    if (done) {
        /* The first of the two wins: ours has. What a COMMIT brings is looked at. */
        source->view.fate = commit ? source->view.fate : MIGRATION_SOURCE;
        return;
    }
    if (commit && failed->code == Q_ERROR_CONFLICT && ++source->refusals >= REFUSALS) {
        migrate_give_reason(source, "the handover was refused: %s", failed->message);
        source->view.refused = true;
    }
    g_usleep((!commit && failed->code == Q_ERROR_CONFLICT ? OVERTAKEN_MS : RETRY_MS) * 1000);
}

static void
send_continue(Source *source, Qmp *qmp)
{
    source->view.continued = true; /* also if no answer comes: it may have been heard */
    source->continued_ms = q_clock_mono_ms();
    if (source->job->has_max_downtime && !source->view.early) {
        source->switch_deadline_ms = source->continued_ms + switch_limit_ms(source);
    }
    if (!migrate_continue(qmp, NULL)) {
        g_usleep(EVENT_MS * 1000);
    }
}

/* S30: QEMU has drained its open connections, but not one that it has replaced earlier. */
static bool
end_old_writes(Source *source)
{
    g_autoptr(GError) error = NULL;

    if (!guest_writes_end_orphans(source->job->call.vmid, &error)) {
        migrate_give_reason(source, "%s", error->message);
        source->view.cancel = true;
    }
    return error == NULL;
}

static void
act(Source *source, Qmp *qmp, MigrationAction action)
{
    g_autoptr(JsonObject) event = NULL;
    bool hands_over = source->view.early ? action == MIGRATION_COMMIT && !source->view.asked
                                         : action == MIGRATION_CONTINUE;

    if (hands_over && !end_old_writes(source)) {
        return;
    }
    switch (action) {
    case MIGRATION_CANCEL:
        source->view.cancelled = qmp_do(qmp, "migrate_cancel", NULL, QMP_COMMAND_MS, NULL);
        break;
    case MIGRATION_CONTINUE:
        send_continue(source, qmp);
        break;
    case MIGRATION_COMMIT:
        migrate_decide(source, true);
        break;
    case MIGRATION_ABORT:
        migrate_decide(source, false);
        break;
    case MIGRATION_RECOVER:
        migrate_recover(source, qmp);
        break;
    default:
        event = qmp_event(qmp, EVENT_MS, NULL);
        if (source->view.fate == MIGRATION_UNKNOWN) {
            g_usleep(EVENT_MS * 1000);
        }
    }
}

/* ------------------------------------------------------------------ disks that are here alone */

static bool
must_copy(const Source *source)
{
    return source->job->copy_disks != NULL && !source->copied;
}

/* The guest stands still, and what comes next gives it away. */
static bool
must_copy_now(const Source *source, MigrationAction action)
{
    bool gives = action == MIGRATION_CONTINUE || (action == MIGRATION_COMMIT && source->view.early);

    return gives && must_copy(source);
}

/* The writes in flight get the part of the limit that the memory leaves. While much of the first
 * pass is left, a QEMU that does not respond is more likely busy, and gets more time. */
static void
begin_request(Source *source)
{
    const MigrationConvergence *limits = &source->convergence;

    source->expects_pause = migration_stops_soon(&source->progress, limits->downtime_ms + SOON_MS);
    bool is_early = source->progress.passes < 2 && !source->expects_pause;
    source->pause_limit_ms =
        MAX(limits->cap_ms - limits->downtime_ms, is_early ? GUEST_CONFIRM_MS : DRAIN_LEAST_MS);
    if (source->paused_since_ms == 0 && must_copy(source) && !source->view.cancel) {
        source->paused_since_ms = q_clock_mono_ms();
    }
}

/* @qmp: NULL: QEMU has not accepted the connection */
static void
end_request(Source *source, const Qmp *qmp)
{
    if (qmp != NULL) {
        source->paused_since_ms = 0;
    }
}

static void
copy_disks(Source *source, GuestCopyPhase phase)
{
    g_autoptr(GError) error = NULL;

    if (!source->job->copy_disks(phase, source->job->copy_data, &error)) {
        if (migrate_interrupted()) {
            migrate_give_reason(source, "received interrupt");
        }
        migrate_give_reason(source, "copying disks: %s", error->message);
        source->view.cancel = true;
    }
}

static void
hand_over_disks(Source *source)
{
    source->copied = true; /* tried once: if it fails, the guest stays */
    source->pause_limit_ms = MAX(source->convergence.cap_ms, GUEST_CONFIRM_MS);
    source->paused_since_ms = q_clock_mono_ms();
    copy_disks(source, GUEST_COPY_REST);
    source->paused_since_ms = 0;
}

static void
check_disks(Source *source)
{
    g_atomic_int_set(&source->ahead, 1);
    copy_disks(source, GUEST_COPY_CHECK);
    g_atomic_int_set(&source->ahead, 0);
}

static void
release_writes(Source *source)
{
    if (source->job->copy_disks != NULL && !source->released) {
        source->released = true;
        source->paused_since_ms = 0;
        copy_disks(source, GUEST_COPY_RELEASE);
    }
}

/* Somebody waits for it to end: by what was last seen, without another look. QEMU leaves its pause
 * only when we say so, and the update has its own conditions. */
static void
end_at_once(Source *source, Qmp *qmp)
{
    migrate_give_reason(source, "received interrupt");
    source->view.cancel = true;
    for (int step = 0; step < 2 && qmp != NULL; step++) {
        MigrationAction action = migration_source_next(&source->view);

        if (action != MIGRATION_CANCEL && action != MIGRATION_ABORT) {
            break;
        }
        act(source, qmp, action);
    }
}

/* One conversation with QEMU, not longer than a slice unless it is the switch-over.
 * Returns: true: it is over; @action says how */
static bool
converse(Source *source, MigrationAction *action)
{
    int64_t end_ms = q_clock_mono_ms() + SLICE_MS;

    begin_request(source);
    g_autoptr(Qmp) qmp = qmp_connect(source->job->call.vmid, QMP_CONNECT_MS, NULL);
    qmp_wake_by_signals(qmp);
    end_request(source, qmp);
    do {
        if (migrate_interrupted() && !source->view.cancel) {
            end_at_once(source, qmp);
            *action = migration_source_next(&source->view);
            if (*action == MIGRATION_RESUME) {
                return true;
            }
        }
        begin_request(source);
        look_at_qemu(source, qmp);
        end_request(source, qmp);
        look_at_records(source);
        if (source->view.fate == MIGRATION_TARGET
            && (source->view.continued || !source->view.early)) {
            migrate_connections_finish(source);
        }
        *action = migration_source_next(&source->view);
        if (*action == MIGRATION_RESUME || *action == MIGRATION_END) {
            return true;
        }
        if (must_copy_now(source, *action)) {
            return false; /* that speaks with QEMU itself */
        }
        if (qmp == NULL && (*action == MIGRATION_CONTINUE || *action == MIGRATION_CANCEL)) {
            *action = MIGRATION_WAIT; /* nobody would hear it: the next conversation says it */
        }
        act(source, qmp, *action);
    } while (qmp != NULL && source->view.qemu != MIGRATION_QEMU_GONE
             && (source->view.continued || q_clock_mono_ms() < end_ms));
    return false;
}

MigrationAction
migrate_follow(Source *source)
{
    MigrationAction action;

    while (!converse(source, &action)) {
        if (must_copy_now(source, action)) {
            hand_over_disks(source);
        } else if (source->view.cancel) {
            release_writes(source);
        } else if (source->view.qemu == MIGRATION_QEMU_ACTIVE && must_copy(source)) {
            check_disks(source);
        }
        migrate_connections_refresh(source);
    }
    release_writes(source);
    return action;
}
