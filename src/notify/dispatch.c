#include "notify/dispatch.h"
#include <string.h>
#include "notify/core/batch.h"
#include "notify/core/reach.h"
#include "notify/send.h"
#include "sys/clock.h"
#include "sys/log.h"

/* A dead target with a long queue gets this many retries in NOTIFY_RETRY_FIRST_MS, no more. */
enum { JOB_MAX_MESSAGES = 20 };

typedef struct {
    char *target;
    char *digest; /* of its settings */
    char *id;
    char *title;
    char **event_ids;
    JsonObject *request; /* NULL: it cannot be built, see @error */
    bool is_retry;
    char *error;     /* NULL: accepted */
    int64_t done_ms; /* Unix time */
    bool is_last;    /* of its job: the target is free again */
} Message;

struct NotifyDispatch {
    GAsyncQueue *finished; /* Message */
    GPtrArray *results;    /* Message: collected, not yet stored */
    GHashTable *busy;      /* names of targets (a set) */
    GHashTable *resting;   /* target -> int64_t *: no retries before this monotonic time */
};

typedef struct {
    GAsyncQueue *finished;
    GQueue messages;
} Job;

static void
message_free(gpointer data)
{
    Message *message = data;

    g_free(message->target);
    g_free(message->digest);
    g_free(message->id);
    g_free(message->title);
    g_strfreev(message->event_ids);
    g_clear_pointer(&message->request, json_object_unref);
    g_free(message->error);
    g_free(message);
}

NotifyDispatch *
notify_dispatch_new(void)
{
    NotifyDispatch *dispatch = g_new0(NotifyDispatch, 1);

    dispatch->finished = g_async_queue_new_full(message_free);
    dispatch->results = g_ptr_array_new_with_free_func(message_free);
    dispatch->busy = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    dispatch->resting = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    return dispatch;
}

/* ------------------------------------------------------------------ a target's thread */

static gpointer
run_job(gpointer data)
{
    Job *job = data;
    int64_t until_ms = q_clock_mono_ms() + NOTIFY_ATTEMPT_MS;

    for (bool last = false; !last;) {
        Message *message = g_queue_pop_head(&job->messages);
        g_autoptr(GError) error = NULL;

        if (message->request != NULL && !notify_send(message->request, &error)) {
            message->error = g_strdup(error->message);
        }
        message->done_ms = q_clock_wall_ms();
        /* The rest stays due, and is sent with the configuration as it is then. */
        last = g_queue_is_empty(&job->messages) || q_clock_mono_ms() >= until_ms;
        message->is_last = last;
        g_async_queue_push(job->finished, message);
    }
    g_queue_clear_full(&job->messages, message_free);
    g_free(job);
    return NULL;
}

/* ------------------------------------------------------------------ results */

bool
notify_dispatch_collect(NotifyDispatch *dispatch)
{
    Message *message;

    while ((message = g_async_queue_try_pop(dispatch->finished)) != NULL) {
        int64_t until_ms = q_clock_mono_ms() + NOTIFY_RETRY_FIRST_MS;

        if (message->error == NULL) {
            q_info("sent notification '%s' to target '%s'", message->title, message->target);
            g_hash_table_remove(dispatch->resting, message->target);
        } else {
            q_warn("cannot send notification '%s' to target '%s': %s", message->title,
                   message->target, message->error);
        }
        if (message->error != NULL && message->is_retry) {
            g_hash_table_replace(dispatch->resting, g_strdup(message->target),
                                 g_memdup2(&until_ms, sizeof until_ms));
        }
        if (message->is_last) {
            g_hash_table_remove(dispatch->busy, message->target);
        }
        g_ptr_array_add(dispatch->results, message);
    }
    return dispatch->results->len > 0;
}

void
notify_dispatch_record(const NotifyDispatch *dispatch, NotifyLedger *ledger)
{
    for (guint i = 0; i < dispatch->results->len; i++) {
        const Message *message = dispatch->results->pdata[i];

        notify_ledger_record(ledger, message->target, message->id,
                             (const char *const *)message->event_ids, message->error,
                             message->done_ms);
        if (message->error == NULL) {
            notify_success_bind(ledger->targets, message->target, message->digest);
        }
    }
}

void
notify_dispatch_stored(NotifyDispatch *dispatch)
{
    g_ptr_array_set_size(dispatch->results, 0);
}

bool
notify_dispatch_is_idle(const NotifyDispatch *dispatch)
{
    return g_hash_table_size(dispatch->busy) == 0;
}

/* ------------------------------------------------------------------ starting */

/* Returns: (transfer container): targets that have something pending and are not busy */
static GPtrArray *
free_targets(const NotifyDispatch *dispatch, const NotifyLedger *ledger)
{
    GPtrArray *targets = g_ptr_array_new();

    for (guint i = 0; i < ledger->entries->len; i++) {
        const GPtrArray *deliveries = ((const NotifyEntry *)ledger->entries->pdata[i])->deliveries;

        for (guint k = 0; k < deliveries->len; k++) {
            const NotifyDelivery *delivery = deliveries->pdata[k];

            if (delivery->state == NOTIFY_PENDING
                && !g_hash_table_contains(dispatch->busy, delivery->target)
                && !g_ptr_array_find_with_equal_func(targets, delivery->target, g_str_equal,
                                                     NULL)) {
                g_ptr_array_add(targets, delivery->target);
            }
        }
    }
    return targets;
}

static GPtrArray *
due_batches(const NotifyDispatch *dispatch, const NotifyLedger *ledger, const char *target)
{
    const int64_t *until_ms = g_hash_table_lookup(dispatch->resting, target);

    return notify_batches_due(ledger, target, until_ms == NULL || q_clock_mono_ms() >= *until_ms,
                              q_clock_wall_ms());
}

bool
notify_dispatch_has_due(const NotifyDispatch *dispatch, const NotifyLedger *ledger)
{
    g_autoptr(GPtrArray) targets = free_targets(dispatch, ledger);

    for (guint i = 0; i < targets->len; i++) {
        g_autoptr(GPtrArray) batches = due_batches(dispatch, ledger, targets->pdata[i]);

        if (batches->len > 0) {
            return true;
        }
    }
    return false;
}

typedef struct {
    const NotifyContext *context;
    NotifyLoad load;
    gpointer data;
    bool changed;
} Start;

/* Returns: NULL if none of the batch's events can be read now */
static Message *
message_new(Start *start, const char *target, const NotifyBatch *batch)
{
    g_autoptr(GPtrArray) events = notify_events_new();
    g_autoptr(GStrvBuilder) ids = g_strv_builder_new();
    g_autoptr(GError) error = NULL;

    for (guint i = 0; i < batch->entries->len; i++) {
        NotifyEntry *entry = batch->entries->pdata[i];
        g_autoptr(GError) cause = NULL;
        NotifyEvent *event = start->load(entry, start->data, &cause);

        if (event != NULL) {
            g_ptr_array_add(events, event);
            g_strv_builder_add(ids, event->id);
        } else if (g_error_matches(cause, Q_ERROR, Q_ERROR_NOT_FOUND)) {
            notify_entry_fail(entry, NULL, cause->message);
            start->changed = true;
        } else {
            return NULL;
        }
    }
    if (events->len == 0) {
        return NULL;
    }
    g_autoptr(NotifyEvent) merged = notify_batch_merge(events, batch->id);
    Message *message = g_new0(Message, 1);
    *message = (Message){ .target = g_strdup(target),
                          .digest = notify_target_digest(start->context, target),
                          .id = g_strdup(batch->id),
                          .title = g_strdup(merged->title),
                          .event_ids = g_strv_builder_end(ids),
                          .request = notify_request_new(start->context, target, merged, &error),
                          .is_retry = batch->is_retry };
    message->error = error != NULL ? g_strdup(error->message) : NULL;
    return message;
}

static void
start_job(NotifyDispatch *dispatch, Start *start, const char *target, const GPtrArray *batches)
{
    Job *job = g_new0(Job, 1);

    job->finished = dispatch->finished;
    for (guint i = 0; i < batches->len && job->messages.length < JOB_MAX_MESSAGES; i++) {
        Message *message = message_new(start, target, batches->pdata[i]);

        if (message != NULL) {
            g_queue_push_tail(&job->messages, message);
        }
    }
    if (g_queue_is_empty(&job->messages)) {
        g_free(job);
        return;
    }
    g_hash_table_add(dispatch->busy, g_strdup(target));
    g_thread_unref(g_thread_new("notify-target", run_job, job));
}

/* Returns: (nullable): why nothing can be sent to @target any more */
static const char *
why_retired(const NotifyContext *context, const char *target)
{
    const QSection *section =
        notify_config_find(context->config, NOTIFY_TARGET_TYPES, target, NULL);

    if (section == NULL) {
        return strcmp(target, NOTIFY_MAILTO_TARGET) == 0 ? NULL : "the target does not exist";
    }
    return q_section_get_bool(section, "disable", false) ? "the target was disabled" : NULL;
}

bool
notify_dispatch_start(NotifyDispatch *dispatch, NotifyLedger *ledger, const NotifyContext *context,
                      NotifyLoad load, gpointer data)
{
    g_autoptr(GPtrArray) targets = free_targets(dispatch, ledger);
    Start start = { .context = context, .load = load, .data = data };

    for (guint i = 0; i < targets->len; i++) {
        const char *target = targets->pdata[i], *retired = why_retired(context, target);
        g_autoptr(GPtrArray) batches = due_batches(dispatch, ledger, target);

        if (retired == NULL) {
            start_job(dispatch, &start, target, batches);
            continue;
        }
        q_warn("giving up the notifications to target '%s': %s", target, retired);
        for (guint k = 0; k < ledger->entries->len; k++) {
            notify_entry_fail(ledger->entries->pdata[k], target, retired);
        }
        start.changed = true;
    }
    return start.changed;
}

char **
notify_route(const NotifyContext *context, const NotifyEvent *event)
{
    g_autoptr(GPtrArray) warnings = g_ptr_array_new_with_free_func(g_free);

    if (event->mailto != NULL) {
        return g_strsplit(NOTIFY_MAILTO_TARGET, " ", -1);
    }
    char **targets = notify_config_route(context->config, event, context->zone, warnings);
    for (guint i = 0; i < warnings->len; i++) {
        q_warn(NOTIFY_CONFIG_FILE ": %s; treating the matcher as matching",
               (char *)warnings->pdata[i]);
    }
    return targets;
}
