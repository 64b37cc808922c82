#include <string.h>
#include <unistd.h>
#include "guest/migrate/patience.h"
#include "guest/migrate/source_priv.h"
#include "guest/operation/operation.h"
#include "guest/qemu/kill_mark.h"
#include "sys/clock.h"

/* When it is decided: the guest goes on here, or what is left of it here ends. */

#define TARGET_RUNS_MS 30000
#define TARGET_POLL_MS 50
#define CANCEL_MS 5000 /* QEMU needs milliseconds */
#define REASON_MS 2000 /* until the target has tidied up, and says why */
#define QUIT_MS 5000

static char *
duration_text(const Source *source)
{
    int s = (int)((q_clock_mono_ms() - source->asked_ms + 500) / 1000);

    return g_strdup_printf("duration %02d:%02d:%02d", s / 3600, s / 60 % 60, s % 60);
}

void
migrate_say_duration(Source *source, bool well)
{
    g_autofree char *duration = duration_text(source);

    if (well) {
        migrate_stamp(&source->job->call, "migration finished successfully (%s)", duration);
    } else if (source->prepared) {
        migrate_stamp(&source->job->call, "ERROR: migration finished with problems (%s)", duration);
    }
}

void
migrate_say_aborted(const Source *source, const char *why)
{
    g_autofree char *duration = duration_text(source);

    migrate_stamp(&source->job->call, "ERROR: migration aborted (%s): %s", duration, why);
}

static int64_t
ask_until_it_runs(Source *source, const MigratePatience *patience, char **failure)
{
    while (!migrate_patience_is_over(patience)) {
        g_autoptr(JsonObject) answer = migrate_ask_task(source, NULL);
        JsonObject *task = answer != NULL ? q_json_object(answer, "task") : NULL;
        const char *state = task != NULL ? q_json_string(task, "state", "") : "";

        if (strcmp(state, "running") == 0) {
            return q_json_int(task, "paused-ms", 0);
        }
        if (strcmp(state, "failed") == 0) {
            if (strcmp(q_json_string(task, "id", ""), source->id) == 0) {
                *failure = g_strdup(q_json_string(task, "error", "no reason is known"));
            }
            break;
        }
        g_usleep(TARGET_POLL_MS * 1000);
    }
    return -1;
}

/* Until the target says that the guest runs there; how long it stood still. A target that is lost
 * is not waited for: HA recovers the guest only when this task has ended.
 * @failure: (out): set if the target reports that the VM cannot continue */
static int64_t
wait_until_it_runs(Source *source, char **failure)
{
    g_autoptr(MigratePatience) patience =
        migrate_patience_begin(source->job->target, TARGET_RUNS_MS);

    return ask_until_it_runs(source, patience, failure);
}

static void
say_figures(Source *source, int64_t paused_ms)
{
    const MigrationProgress *progress = &source->progress;
    int64_t total_ms = MAX(q_clock_mono_ms() - source->began_ms, 1);
    g_autofree char *sent = migration_size_text(progress->transferred_bytes);

    total_ms = progress->total_ms > 0 ? progress->total_ms : total_ms;
    migrate_stamp(&source->job->call,
                  "average migration speed: %.1f MiB/s - downtime %" G_GINT64_FORMAT " ms",
                  progress->transferred_bytes / 1048576.0 * 1000 / total_ms,
                  (source->must_pause ? total_ms : progress->downtime_ms) + paused_ms);
    migrate_stamp(&source->job->call, "migration completed, transferred %s VM-state", sent);
    migrate_stamp(&source->job->call, "migration status: completed");
}

/* QEMU fills in the figures a moment after it has said "completed". */
static void
read_figures(Source *source)
{
    g_autoptr(Qmp) qmp = qmp_connect(source->job->call.vmid, QMP_CONNECT_MS, NULL);

    for (int tries = 0; qmp != NULL && tries < 10 && source->progress.total_ms == 0; tries++) {
        MigrationProgress progress = { 0 };
        if (migrate_query(qmp, &progress, NULL)) {
            migration_progress_clear(&source->progress);
            source->progress = progress;
        }
        g_usleep(10 * 1000);
    }
}

static void
forget_stop(const Source *source)
{
    g_autofree char *stopped = migrate_stopped_path(source->job->call.vmid);
    g_autofree char *paused = migrate_paused_path(source->job->call.vmid);

    operation_forget(source->job->call.vmid, EFFECT_STREAMED, NULL);
    unlink(paused);
    if (source->view.early) {
        unlink(stopped);
    }
}

/* In order, so that it lets go of its disks: Ceph would keep one of a client that was killed for
 * half a minute, and the guest waiting for its first write there. */
static void
quit_here(const GuestCall *call)
{
    g_autoptr(Qmp) qmp = qmp_connect(call->vmid, QMP_CONNECT_MS, NULL);
    GuestProcess process;

    guest_start_unmark(call->vmid);
    if (qmp != NULL && qmp_do(qmp, "quit", NULL, QUIT_MS, NULL)
        && guest_process(call->vmid, &process)) {
        guest_process_wait(&process, QUIT_MS);
    }
}

static bool
end_here(Source *source, GError **error)
{
    const GuestCall *call = &source->job->call;
    g_autoptr(GError) left = NULL;

    if (source->view.fate == MIGRATION_TARGET) {
        read_figures(source);
        if (!source->view.early || source->view.qemu == MIGRATION_QEMU_COMPLETED) {
            migrate_bitmaps_export(source);
        }
        quit_here(call);
    }
    migrate_tls_remove(NULL, call->vmid);
    forget_stop(source);
    if (!guest_kill(call, &left)) {
        migrate_stamp(call, "WARN: cannot clean up VM %u on this node: %s", call->vmid,
                      left->message);
    }
    if (source->view.early && source->view.asked && source->view.fate != MIGRATION_SOURCE
        && source->view.qemu != MIGRATION_QEMU_COMPLETED) {
        migrate_say_duration(source, false);
        /* UNKNOWN: its disks are where it went; those here are seen to when that is confirmed. */
        return q_set_error(error, Q_ERROR_UNKNOWN,
                           "VM %u was handed over to node '%s', and stopped there before all of "
                           "its memory had arrived (%s): start it there",
                           call->vmid, source->job->target,
                           source->why != NULL ? source->why : "the stream has failed");
    }
    if (source->view.fate != MIGRATION_TARGET) {
        migrate_say_duration(source, false);
        return q_set_error(error, Q_ERROR_CONFLICT, "%s%s",
                           source->prepared ? "migration problems: " : "",
                           source->why != NULL ? source->why : "the VM was recovered meanwhile");
    }
    g_autofree char *failure = NULL;
    int64_t paused_ms = wait_until_it_runs(source, &failure);
    if (failure != NULL) {
        migrate_say_duration(source, false);
        return q_set_error(error, Q_ERROR_UNKNOWN,
                           "VM %u was handed over to node '%s', but could not continue there (%s): "
                           "start it there",
                           call->vmid, source->job->target, failure);
    }
    if (paused_ms < 0) {
        *source->job->is_unconfirmed = true;
        migrate_say_duration(source, false);
        return q_set_error(error, Q_ERROR_UNKNOWN,
                           "VM %u was handed over to node '%s', which has not confirmed that it "
                           "runs: check it there",
                           call->vmid, source->job->target);
    }
    say_figures(source, paused_ms);
    migrate_bitmaps_send(source, true);
    migrate_say_duration(source, true);
    return true;
}

/* Cancelled while memory flowed, or before: the guest has never stood still. */
static bool
has_run_on(const Source *source)
{
    bool never_sent = migrate_interrupted() && source->view.qemu == MIGRATION_QEMU_NONE;

    return source->was_running && !source->view.early && !source->must_pause
           && (never_sent
               || (source->view.cancelled && source->view.qemu == MIGRATION_QEMU_ACTIVE));
}

/* One that was paused, and never came to the switch-over, still has its disks. */
static bool
take_back(const Source *source, Qmp *qmp, GError **error)
{
    g_autofree char *status = source->was_running ? NULL : qmp_status(qmp, QMP_COMMAND_MS, NULL);

    return g_strcmp0(status, "paused") == 0 || migrate_let_run(qmp, !source->was_running, error);
}

/* After a committed ABORT: whatever QEMU is doing ends, and the guest goes on as before. */
static void
resume_here(Source *source, bool has_run)
{
    const GuestCall *call = &source->job->call;
    g_autoptr(GError) error = NULL;

    migrate_hang_up(source); /* in the middle of a handshake QEMU would wait for its end */
    g_autoptr(Qmp) qmp = qmp_connect(call->vmid, QMP_CONNECT_MS, &error);
    if (qmp == NULL) {
        migrate_stamp(call, "WARN: %s", error->message);
        return;
    }
    if (source->view.qemu != MIGRATION_QEMU_FAILED && source->view.qemu != MIGRATION_QEMU_NONE
        && source->view.qemu != MIGRATION_QEMU_COMPLETED) {
        MigrationProgress progress = { 0 };
        qmp_do(qmp, "migrate_cancel", NULL, QMP_COMMAND_MS, NULL);
        for (int64_t end_ms = q_clock_mono_ms() + CANCEL_MS; q_clock_mono_ms() < end_ms;) {
            migration_progress_clear(&progress);
            if (!migrate_query(qmp, &progress, NULL) || progress.qemu == MIGRATION_QEMU_FAILED) {
                break;
            }
            g_usleep(5 * 1000);
        }
        migration_progress_clear(&progress);
    }
    if (!(has_run ? qmp_let_run(qmp, &error) : take_back(source, qmp, &error))) {
        migrate_stamp(call, "WARN: %s", error->message);
        return;
    }
    migrate_tls_remove(qmp, call->vmid);
    forget_stop(source);
    if (!has_run) {
        migrate_stamp(call, "VM %u continues on this node", call->vmid);
    }
}

/* Given up, and not by us: the target has its reasons. */
static void
ask_for_reason(Source *source)
{
    int64_t deadline_ms = q_clock_mono_ms() + REASON_MS;

    while (source->why == NULL && q_clock_mono_ms() < deadline_ms) {
        g_autoptr(JsonObject) answer = migrate_ask_task(source, NULL);
        JsonObject *task = answer != NULL ? q_json_object(answer, "task") : NULL;

        if (task != NULL && strcmp(q_json_string(task, "id", ""), source->id) == 0
            && strcmp(q_json_string(task, "state", ""), "failed") == 0) {
            migrate_give_reason(source, "node '%s': %s", source->job->target,
                                q_json_string(task, "error", "it failed there"));
        }
        g_usleep(TARGET_POLL_MS * 1000);
    }
}

bool
migrate_finish(Source *source, MigrationAction action, GError **error)
{
    if (action == MIGRATION_END) {
        return end_here(source, error);
    }
    bool has_run = has_run_on(source);
    if (has_run) { /* that is all that matters; QEMU may take its time to tidy up */
        migrate_stamp(&source->job->call, "VM %u continues on this node", source->job->call.vmid);
        migrate_say_duration(source, false);
    }
    resume_here(source, has_run);
    if (!has_run) {
        ask_for_reason(source);
        migrate_say_duration(source, false);
    }
    return q_set_error(
        error, Q_ERROR_CONFLICT, "%s%s", source->prepared ? "migration problems: " : "",
        source->why != NULL ? source->why : "it was aborted by another task: see the cluster log");
}
