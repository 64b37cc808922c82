#include "replication/migrate/follow.h"
#include "replication/source/run_priv.h"
#include "sys/clock.h"

struct ReplicationFollow {
    Run run;
    ReplicationRun request;
    char *whole; /* the generation that the target had before */
    uint64_t passed_bytes;
    bool complete;
};

/* A pass makes no generation that counts; its name is only that of a record of changes. */
static void
name_pass(Run *run)
{
    g_autofree char *id = g_uuid_string_random();

    g_free(run->generation);
    run->generation = g_strndup(id, strcspn(id, "-"));
}

ReplicationFollow *
replication_follow_new(const ReplicationRun *request, GError **error)
{
    ReplicationFollow *follow = g_new0(ReplicationFollow, 1);
    Run *run = &follow->run;

    follow->request = *request;
    *run = run_init(&follow->request, RUN_PHASE_FIRST_PASS);
    replication_read_state(request->job->id, &run->state);
    run->file = guest_file_read(request->cfs, NULL, request->job->vmid, error);
    if (run->file == NULL || !run_find_volumes(run, error) || !run_ask_target(run, false, error)
        || !run_follow_position(run, error)) {
        replication_follow_free(follow);
        return NULL;
    }
    follow->whole = g_strdup(run->base);
    run->marks =
        g_strcmp0(run->base, run->state.generation) == 0 ? g_strdup(run->state.unchanged) : NULL;
    return follow;
}

static bool
pass(ReplicationFollow *follow, bool last, GError **error)
{
    Run *run = &follow->run;

    name_pass(run);
    ReplicationAsk ask = run_capture_ask(run);
    ask.unchanged = run->marks;
    ask.keep = follow->whole;
    ask.live = true;
    ReplicationCapture *capture = replication_capture(&ask, error);
    if (capture == NULL) {
        g_clear_pointer(&run->base, g_free);
        return false;
    }
    run->time_s = replication_capture_time_s(capture);
    /* The target finishes while we tidy up: the guest stands still for both. */
    bool sent =
        run_send_volumes(run, capture, error)
        && (!last
            || (replication_capture_check(capture, error) && run_say_finished(run, false, error)));
    char *marks = replication_capture_marks(capture);
    replication_capture_end(capture, sent);
    g_free(run->marks);
    run->marks = marks;
    g_free(run->base);
    run->base = sent ? g_strdup(run->generation) : NULL;
    run->phase = sent ? RUN_PHASE_LATER_PASS : run->phase;
    return sent;
}

bool
replication_follow_pass(ReplicationFollow *follow, GError **error)
{
    return pass(follow, false, error) && replication_keep_alive(follow->run.stream, 0, error);
}

bool
replication_follow_rest(ReplicationFollow *follow, GError **error)
{
    Run *run = &follow->run;
    int64_t began_ms = q_clock_mono_ms();

    follow->passed_bytes = run->figures.changed_bytes;
    replication_stream_limit(run->stream, 0); /* which is not meant to keep the guest waiting */
    if (!pass(follow, true, error)) {
        return false;
    }
    int64_t sent_ms = q_clock_mono_ms();
    if (!run_is_finished(run, error)) {
        return false;
    }
    follow->complete = true;
    run->paused_ms = q_clock_mono_ms() - began_ms;
    g_autofree char *passed = g_format_size_full(follow->passed_bytes, G_FORMAT_SIZE_IEC_UNITS);
    g_autofree char *rest = g_format_size_full(run->figures.changed_bytes - follow->passed_bytes,
                                               G_FORMAT_SIZE_IEC_UNITS);
    g_autofree char *line = g_strdup_printf(
        "disks: %s sent during the memory transfer, %s while the VM was paused (%" G_GINT64_FORMAT
        " ms, of which %" G_GINT64_FORMAT " ms to flush them on the target)",
        passed, rest, run->paused_ms, q_clock_mono_ms() - sent_ms);
    run_say(line, run);
    return true;
}

void
replication_follow_free(ReplicationFollow *follow)
{
    g_autoptr(GError) error = NULL;

    if (follow == NULL) {
        return;
    }
    if (follow->complete && !run_record(&follow->run, &error)) {
        run_say(error->message, &follow->run);
    }
    run_clear(&follow->run);
    g_free(follow->whole);
    g_free(follow);
}
