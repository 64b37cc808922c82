#include "history/store/recorder.h"
#include "base/sorted.h"
#include "base/text_encoding.h"
#include "history/core/files.h"
#include "history/store/store.h"
#include "sys/clock.h"
#include "sys/log.h"
#include "sys/loop.h"
#include "sys/realtime.h"

enum {
    QUEUE_MAX_BYTES = 32 << 20,
    JOB_BYTES = 512,
    BATCH_MS = 10, /* keeps the thread from waking for each write, and paces the exchange */
    SYNC_MS = 500,
    RETRY_MS = 5000,
    FETCH_WAIT_MS = 3000,
    EDIT_S = 30,
};

typedef enum {
    JOB_OBSERVE,
    JOB_CLAIM,
    JOB_MESSAGE,
    JOB_MEMBERS,
    JOB_ERASE,
    JOB_SCRUB, /* a request as a result, and its outcome as a job */
    JOB_FLUSH,
    JOB_FIND,
    JOB_STOP
} JobKind;

typedef struct {
    JobKind kind;
    gpointer data;
    int bytes;
    uint32_t sender;  /* of a message */
    int64_t until_ms; /* of a flush */
    char *problem;    /* likewise */
    uint64_t number;  /* of an erasure */
} Job;

struct HistoryRecorder {
    char *path;
    HistorySendFunc send;
    HistoryFlushedFunc flushed;
    HistoryScrubFunc scrub; /* NULL while the recorder is being freed */
    gpointer data;
    GThread *thread;
    GAsyncQueue *jobs, *results; /* Job */
    GSource *results_source;
    gint queued_bytes; /* atomic */

    /* Only the thread uses these. */
    HistoryStore *store;       /* NULL before the first snapshot, or if it cannot be opened */
    HistoryExchange *exchange; /* likewise */
    HistoryAuthors *authors;
    HistoryLimits limits;
    GQueue flushes;
    char *problem;
    uint64_t synced_serial;
    int64_t next_sync_ms, next_scrub_ms;
    uint64_t scrubbing, scrubbed; /* as HistoryLog.erasures; scrubbing is 0 if none is running */
};

static void
file_clear(gpointer data)
{
    HistoryFile *file = data;

    g_free(file->path);
    g_free(file->node);
    g_bytes_unref(file->content);
}

HistorySnapshot *
history_snapshot_new(void)
{
    HistorySnapshot *snapshot = g_new0(HistorySnapshot, 1);

    snapshot->files = g_array_new(FALSE, FALSE, sizeof(HistoryFile));
    g_array_set_clear_func(snapshot->files, file_clear);
    return snapshot;
}

/* ------------------------------------------------------------------ in the thread */

static void
post_result(HistoryRecorder *recorder, Job *job)
{
    g_async_queue_push(recorder->results, job);
    g_source_set_ready_time(recorder->results_source, 0);
}

static void
post_message(GBytes *message, gpointer recorder)
{
    post_result(recorder, g_memdup2(&(Job){ JOB_MESSAGE, message }, sizeof(Job)));
}

static void
set_problem(HistoryRecorder *recorder, const GError *error)
{
    if (error != NULL && recorder->problem == NULL) {
        q_warn("continuing without saving the configuration history: %s", error->message);
    }
    g_free(recorder->problem);
    recorder->problem = error != NULL ? g_strdup(error->message) : NULL;
}

/* The file may be of another cluster, or newer than a database that was restored from a backup. */
static void
attach_store(HistoryRecorder *recorder, const HistorySnapshot *snapshot)
{
    g_autoptr(GError) error = NULL;

    if (recorder->store == NULL) {
        recorder->store = history_store_open(recorder->path, true, &error);
        set_problem(recorder, error);
    } else if (history_store_lineage(recorder->store) == snapshot->lineage) {
        return;
    }
    if (recorder->store == NULL) {
        return;
    }
    bool is_own =
        snapshot->is_only_voter || history_store_lineage(recorder->store) == snapshot->lineage;
    history_store_rewind(recorder->store, snapshot->lineage, is_own ? snapshot->number : 0);
    g_clear_pointer(&recorder->exchange, history_exchange_free);
    recorder->exchange = history_exchange_new(history_store_log(recorder->store), snapshot->lineage,
                                              snapshot->node_id, post_message, recorder);
}

/* Returns: a version of the tree at which the log had every file; UINT64_MAX: none is known */
static uint64_t
complete_until(const HistoryStore *store)
{
    g_autoptr(GPtrArray) all = history_log_versions(history_store_log(store));
    uint64_t newest = 0;

    for (guint i = 0; i < all->len; i++) {
        newest = MAX(newest, ((const HistoryVersion *)all->pdata[i])->number);
    }
    return newest == 0 || history_store_was_damaged(store) ? UINT64_MAX : newest;
}

static void
observe(HistoryStore *store, const HistorySnapshot *snapshot)
{
    HistoryLog *log = history_store_log(store);
    g_autoptr(GHashTable) present = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    uint64_t known = snapshot->is_complete ? complete_until(store) : 0;

    for (guint i = 0; i < snapshot->files->len; i++) {
        const HistoryFile *file = &g_array_index(snapshot->files, HistoryFile, i);
        HistoryVersion *version =
            history_version_new(file->path, file->number, file->content, file->time_s, file->node);

        version->source = snapshot->is_complete ? HISTORY_FOUND : HISTORY_SEEN;
        version->is_creation = file->created > known;
        g_hash_table_add(present, g_strdup(version->key));
        history_log_observe(log, version);
    }
    g_autoptr(GPtrArray) keys = snapshot->is_complete ? q_sorted_keys(log->files) : NULL;
    for (guint i = 0; keys != NULL && i < keys->len; i++) {
        const HistoryVersion *last = history_log_at(log, keys->pdata[i], snapshot->number);

        /* A later release may record files that this one ignores. */
        if (last != NULL && !g_hash_table_contains(present, last->key)
            && history_kind(last->key) != HISTORY_IGNORED) {
            history_log_observe(
                log, history_version_new(last->path, snapshot->number, NULL, snapshot->time_s, ""));
        }
    }
}

static void
take_snapshot(HistoryRecorder *recorder, HistorySnapshot *snapshot)
{
    recorder->limits = snapshot->limits;
    if (snapshot->is_complete) {
        attach_store(recorder, snapshot);
    }
    if (recorder->store != NULL) {
        observe(recorder->store, snapshot);
    }
    g_array_unref(snapshot->files);
    g_free(snapshot);
}

static void
take_claim(HistoryRecorder *recorder, HistoryClaim *claim)
{
    if (recorder->store != NULL) {
        g_autoptr(GPtrArray) made =
            history_attribute(recorder->authors, history_store_log(recorder->store), claim);

        for (guint i = 0; i < made->len; i++) {
            history_exchange_announce(recorder->exchange, made->pdata[i]);
        }
    }
    history_claim_free(claim);
}

/* @error: (transfer full) (nullable) */
static void
end_scrub(HistoryRecorder *recorder, GError *error)
{
    set_problem(recorder, error);
    if (error == NULL) {
        recorder->scrubbed = recorder->scrubbing;
    } else {
        recorder->next_scrub_ms = q_clock_mono_ms() + RETRY_MS;
        g_error_free(error);
    }
    recorder->scrubbing = 0;
}

/* An editor or a shell's redirection may commit an empty file, or none, just before the new one. */
static bool
is_part_of_edit(const HistoryVersion *version, const HistoryVersion *next)
{
    return (version->absent || version->size_bytes == 0) && version->source != HISTORY_BY_COMMAND
           && next != NULL && next->time_s - version->time_s <= EDIT_S;
}

static void
find_readable(const HistoryRecorder *recorder, HistorySearch *search)
{
    if (recorder->store == NULL || history_exchange_is_fetching(recorder->exchange)) {
        return;
    }
    const HistoryLog *log = history_store_log(recorder->store);
    const GPtrArray *versions = g_hash_table_lookup(log->files, search->key);
    const HistoryVersion *next = NULL;

    for (guint i = versions != NULL ? versions->len : 0; i-- > 0; next = versions->pdata[i]) {
        const HistoryVersion *version = versions->pdata[i];
        g_autoptr(GBytes) content = NULL;

        if (version->number > search->number || is_part_of_edit(version, next)) {
            continue;
        }
        if (!history_log_stored(log, version, &content, NULL)) {
            return;
        }
        if (content == NULL
            || q_text_is_readable(g_bytes_get_data(content, NULL), g_bytes_get_size(content))) {
            search->content = content != NULL ? g_steal_pointer(&content) : g_bytes_new("", 0);
            search->number = version->number;
            return;
        }
    }
}

static void
run_job(HistoryRecorder *recorder, Job *job)
{
    g_atomic_int_add(&recorder->queued_bytes, -job->bytes);
    if (job->kind == JOB_FLUSH) {
        g_queue_push_tail(&recorder->flushes, job);
        return;
    }
    if (job->kind == JOB_FIND) {
        find_readable(recorder, job->data);
        post_result(recorder, job);
        return;
    }
    if (job->kind == JOB_OBSERVE) {
        take_snapshot(recorder, job->data);
    } else if (job->kind == JOB_CLAIM) {
        take_claim(recorder, job->data);
    } else if (job->kind == JOB_MEMBERS && recorder->exchange != NULL) {
        history_exchange_restart(recorder->exchange);
    } else if (job->kind == JOB_ERASE) {
        if (recorder->store != NULL) {
            history_log_erase(history_store_log(recorder->store), job->data, job->number);
        }
        g_free(job->data);
    } else if (job->kind == JOB_SCRUB) {
        end_scrub(recorder, job->data);
    } else if (job->kind == JOB_MESSAGE) {
        if (recorder->exchange != NULL) {
            history_exchange_receive(recorder->exchange, job->sender, job->data);
        }
        g_bytes_unref(job->data);
    }
    g_free(job);
}

/* Returns: when it is due again */
static int64_t
begin_scrub(HistoryRecorder *recorder, int64_t now_ms)
{
    if (recorder->scrubbing == 0 && now_ms >= recorder->next_scrub_ms) {
        recorder->scrubbing = history_store_log(recorder->store)->erasures;
        post_result(recorder, g_memdup2(&(Job){ JOB_SCRUB }, sizeof(Job)));
    }
    return recorder->scrubbing == 0 ? recorder->next_scrub_ms : INT64_MAX;
}

/* Returns: when it is due again */
static int64_t
save(HistoryRecorder *recorder, int64_t now_ms)
{
    HistoryLog *log = history_store_log(recorder->store);
    g_autoptr(GError) error = NULL;
    bool syncs = now_ms >= recorder->next_sync_ms
                 && (log->serial != recorder->synced_serial || recorder->problem != NULL);

    if (log->must_purge && log->erasures != recorder->scrubbed) {
        return begin_scrub(recorder, now_ms);
    }
    if (syncs || recorder->flushes.length > 0) {
        history_expire(log, recorder->limits, q_clock_wall_s());
    }
    if (syncs || recorder->problem == NULL) {
        if (history_store_save(recorder->store, &error) && syncs
            && history_store_sync(recorder->store, &error)) {
            recorder->synced_serial = log->serial;
        }
        set_problem(recorder, error);
    }
    if (syncs) {
        recorder->next_sync_ms = q_clock_mono_ms() + (error != NULL ? RETRY_MS : SYNC_MS);
    }
    return log->serial != recorder->synced_serial || recorder->problem != NULL
               ? recorder->next_sync_ms
               : INT64_MAX;
}

static int64_t
answer_flushes(HistoryRecorder *recorder, int64_t now_ms)
{
    bool fetches = recorder->exchange != NULL && history_exchange_is_fetching(recorder->exchange);

    while (recorder->flushes.length > 0) {
        Job *job = g_queue_peek_head(&recorder->flushes);

        if (recorder->scrubbing != 0 && now_ms < INT64_MAX) {
            return INT64_MAX;
        }
        if (fetches && now_ms < job->until_ms) {
            return job->until_ms;
        }
        job->problem = g_strdup(fetches ? "it is still being copied from another node"
                                : recorder->scrubbing != 0 ? "quorate-cfsd is stopping"
                                                           : recorder->problem);
        post_result(recorder, g_queue_pop_head(&recorder->flushes));
    }
    return INT64_MAX;
}

static int64_t
finish_batch(HistoryRecorder *recorder, bool stops)
{
    int64_t now_ms = stops ? INT64_MAX : q_clock_mono_ms(), due_ms = INT64_MAX;

    if (recorder->store != NULL) {
        history_exchange_step(recorder->exchange, q_clock_mono_ms()); /* the disk may be slow */
        int64_t save_ms = save(recorder, now_ms);
        int64_t exchange_ms = history_exchange_step(recorder->exchange, q_clock_mono_ms());
        due_ms = MIN(save_ms, exchange_ms);
    }
    int64_t flush_ms = answer_flushes(recorder, now_ms);
    return MIN(due_ms, flush_ms);
}

static gpointer
run_thread(gpointer data)
{
    HistoryRecorder *recorder = data;
    int64_t due_ms = INT64_MAX;

    q_realtime_thread_leave();
    for (bool stops = false; !stops; due_ms = finish_batch(recorder, stops)) {
        int64_t wait_ms = due_ms - q_clock_mono_ms();
        Job *job = due_ms == INT64_MAX
                       ? g_async_queue_pop(recorder->jobs)
                       : g_async_queue_timeout_pop(recorder->jobs, MAX(wait_ms, 1) * 1000);

        if (job != NULL && job->kind < JOB_FLUSH) {
            g_usleep(BATCH_MS * G_TIME_SPAN_MILLISECOND);
        }
        for (; job != NULL; job = g_async_queue_try_pop(recorder->jobs)) {
            stops |= job->kind == JOB_STOP;
            run_job(recorder, job);
        }
    }
    return NULL;
}

/* ------------------------------------------------------------------ in the main loop */

static gboolean
deliver_results(GSource *source, GSourceFunc unused, gpointer data)
{
    HistoryRecorder *recorder = data;
    Job *job;

    g_source_set_ready_time(source, -1);
    while ((job = g_async_queue_try_pop(recorder->results)) != NULL) {
        if (job->kind == JOB_MESSAGE) {
            recorder->send(job->data, recorder->data);
        } else if (job->kind == JOB_FLUSH) {
            recorder->flushed(job->data, job->problem, recorder->data);
        } else if (job->kind == JOB_FIND) {
            ((HistorySearch *)job->data)->done(job->data);
        } else if (recorder->scrub != NULL) {
            recorder->scrub(recorder->data);
        }
        g_free(job->problem);
        g_free(job);
    }
    return G_SOURCE_CONTINUE;
}

static void
submit(HistoryRecorder *recorder, Job job)
{
    job.bytes += JOB_BYTES;
    g_atomic_int_add(&recorder->queued_bytes, job.bytes);
    g_async_queue_push(recorder->jobs, g_memdup2(&job, sizeof job));
}

HistoryRecorder *
history_recorder_new(const char *path, HistorySendFunc send, HistoryFlushedFunc flushed,
                     HistoryScrubFunc scrub, gpointer data)
{
    static GSourceFuncs funcs = { .dispatch = deliver_results };
    HistoryRecorder *recorder = g_new(HistoryRecorder, 1);

    *recorder = (HistoryRecorder){ .path = g_strdup(path),
                                   .send = send,
                                   .flushed = flushed,
                                   .scrub = scrub,
                                   .data = data,
                                   .jobs = g_async_queue_new(),
                                   .results = g_async_queue_new(),
                                   .results_source = g_source_new(&funcs, sizeof(GSource)),
                                   .authors = history_authors_new() };
    g_source_set_callback(recorder->results_source, NULL, recorder, NULL);
    g_source_attach(recorder->results_source, g_main_context_get_thread_default());
    recorder->thread = g_thread_new("history", run_thread, recorder);
    return recorder;
}

void
history_recorder_free(HistoryRecorder *recorder)
{
    recorder->scrub = NULL;
    submit(recorder, (Job){ JOB_STOP });
    g_thread_join(recorder->thread);
    deliver_results(recorder->results_source, NULL, recorder);
    q_source_clear(&recorder->results_source);
    g_clear_pointer(&recorder->exchange, history_exchange_free);
    history_store_free(recorder->store);
    history_authors_free(recorder->authors);
    g_async_queue_unref(recorder->jobs);
    g_async_queue_unref(recorder->results);
    g_free(recorder->problem);
    g_free(recorder->path);
    g_free(recorder);
}

bool
history_recorder_is_full(HistoryRecorder *recorder)
{
    return g_atomic_int_get(&recorder->queued_bytes) > QUEUE_MAX_BYTES;
}

void
history_recorder_observe(HistoryRecorder *recorder, HistorySnapshot *snapshot)
{
    int bytes = 0;

    /* A complete snapshot shares its contents with the tree. */
    for (guint i = 0; i < snapshot->files->len; i++) {
        GBytes *content = g_array_index(snapshot->files, HistoryFile, i).content;

        bytes += content != NULL && !snapshot->is_complete ? (int)g_bytes_get_size(content)
                                                           : (int)sizeof(HistoryFile);
    }
    submit(recorder, (Job){ JOB_OBSERVE, snapshot, bytes });
}

void
history_recorder_claim(HistoryRecorder *recorder, HistoryClaim *claim)
{
    submit(recorder, (Job){ JOB_CLAIM, claim });
}

void
history_recorder_receive(HistoryRecorder *recorder, uint32_t sender, GBytes *message)
{
    submit(recorder, (Job){ JOB_MESSAGE, message, (int)g_bytes_get_size(message), sender });
}

void
history_recorder_members_changed(HistoryRecorder *recorder)
{
    submit(recorder, (Job){ JOB_MEMBERS });
}

void
history_recorder_flush(HistoryRecorder *recorder, gpointer request)
{
    submit(recorder, (Job){ JOB_FLUSH, request, .until_ms = q_clock_mono_ms() + FETCH_WAIT_MS });
}

void
history_recorder_find_readable(HistoryRecorder *recorder, HistorySearch *search)
{
    submit(recorder, (Job){ JOB_FIND, search });
}

void
history_recorder_erase(HistoryRecorder *recorder, const char *key, uint64_t number)
{
    submit(recorder, (Job){ JOB_ERASE, g_strdup(key), .number = number });
}

void
history_recorder_scrubbed(HistoryRecorder *recorder, const GError *error)
{
    submit(recorder, (Job){ JOB_SCRUB, error != NULL ? g_error_copy(error) : NULL });
}
