#include "notify/core/conditions.h"
#include <string.h>
#include "base/json_write.h"
#include "base/shorten.h"

/* One step's events must fit into one file; the others follow in the next step. */
enum { STEP_MAX_EVENTS = 150, MESSAGE_MAX_BYTES = 4096, REPORTED_MAX = 3000 };

typedef struct {
    char *key;
    int delay_ms;
    int stage;
    NotifyEvent *event;
    char *end_title;
    int quiet_ms;
} Condition;

static void
condition_free(gpointer data)
{
    Condition *condition = data;

    g_free(condition->key);
    notify_event_free(condition->event);
    g_free(condition->end_title);
    g_free(condition);
}

NotifyFindings *
notify_findings_new(void)
{
    NotifyFindings *findings = g_new0(NotifyFindings, 1);

    findings->present = g_ptr_array_new_with_free_func(condition_free);
    findings->unknown = g_ptr_array_new_with_free_func(g_free);
    return findings;
}

void
notify_findings_free(NotifyFindings *findings)
{
    if (findings != NULL) {
        g_ptr_array_unref(findings->present);
        g_ptr_array_unref(findings->unknown);
        g_free(findings);
    }
}

void
notify_findings_add(NotifyFindings *findings, const char *key, int delay_ms, int stage,
                    NotifyEvent *event, const char *end_title)
{
    Condition *condition = g_new0(Condition, 1);
    g_autofree char *message = event->message;

    event->message = q_shorten(message, MESSAGE_MAX_BYTES);
    *condition = (Condition){ g_strdup(key), delay_ms, stage, event, g_strdup(end_title) };
    g_ptr_array_add(findings->present, condition);
}

void
notify_findings_delay_end(NotifyFindings *findings, int quiet_ms)
{
    ((Condition *)findings->present->pdata[findings->present->len - 1])->quiet_ms = quiet_ms;
}

void
notify_findings_unknown(NotifyFindings *findings, const char *prefix)
{
    g_ptr_array_add(findings->unknown, g_strdup(prefix));
}

static bool
is_unknown(const GPtrArray *all, const char *key)
{
    for (guint i = 0; i < all->len; i++) {
        const GPtrArray *prefixes = ((const NotifyFindings *)all->pdata[i])->unknown;

        for (guint k = 0; k < prefixes->len; k++) {
            if (g_str_has_prefix(key, prefixes->pdata[k])) {
                return true;
            }
        }
    }
    return false;
}

/* Starts the timer @key if it does not run. */
static int64_t
timer_ms(GHashTable *since, const char *key, int64_t now_ms)
{
    if (!g_hash_table_contains(since, key)) {
        g_hash_table_insert(since, g_strdup(key), g_memdup2(&now_ms, sizeof now_ms));
    }
    return now_ms - *(int64_t *)g_hash_table_lookup(since, key);
}

static bool
has_lasted(GHashTable *since, const Condition *condition, int64_t now_ms)
{
    return timer_ms(since, condition->key, now_ms) >= condition->delay_ms;
}

static bool
needs_report(JsonObject *reported, const Condition *condition)
{
    JsonObject *record = q_json_object(reported, condition->key);

    return record != NULL ? q_json_int(record, "stage", 0) < condition->stage
                          : json_object_get_size(reported) < REPORTED_MAX;
}

bool
notify_findings_are_due(const NotifyFindings *findings, JsonObject *reported, GHashTable *since,
                        int64_t now_ms)
{
    for (guint i = 0; i < findings->present->len; i++) {
        const Condition *condition = findings->present->pdata[i];

        if (g_hash_table_contains(since, condition->key) && has_lasted(since, condition, now_ms)
            && needs_report(reported, condition)) {
            return true;
        }
    }
    return false;
}

static void
report_begin(JsonObject *reported, const Condition *condition, GPtrArray *events)
{
    if (!needs_report(reported, condition)) {
        return;
    }
    JsonObject *record = json_object_new();
    json_object_set_int_member(record, "stage", condition->stage);
    json_object_set_string_member(record, "end", condition->end_title);
    if (condition->quiet_ms > 0) {
        json_object_set_int_member(record, "quiet_ms", condition->quiet_ms);
    }
    json_object_set_object_member(record, "fields", q_json_object_copy(condition->event->fields));
    json_object_set_object_member(reported, condition->key, record);

    NotifyEvent *event = notify_event_copy(condition->event);
    notify_event_set_field(event, "state", "begin");
    g_ptr_array_add(events, event);
}

static void
report_end(JsonObject *reported, const char *key, GPtrArray *events)
{
    JsonObject *record = q_json_object(reported, key);
    JsonObject *fields = record != NULL ? q_json_object(record, "fields") : NULL;
    const char *title = record != NULL ? q_json_string(record, "end", key) : key;
    g_autofree char *message = g_strdup_printf("%s.\n", title);
    NotifyEvent *event = notify_event_new(NULL, NULL, NOTIFY_NOTICE, title, message);
    g_autoptr(GList) names = fields != NULL ? json_object_get_members(fields) : NULL;

    for (GList *name = names; name != NULL; name = name->next) {
        notify_event_set_field(event, name->data, q_json_string(fields, name->data, NULL));
    }
    notify_event_set_field(event, "state", "end");
    g_ptr_array_add(events, event);
    json_object_remove_member(reported, key);
}

/* For a reported condition that is absent now. @timers: gets the key of a timer that runs on */
static bool
has_ended(JsonObject *reported, GHashTable *since, const char *key, int64_t now_ms,
          GHashTable *timers)
{
    JsonObject *record = q_json_object(reported, key);
    g_autofree char *timer = g_strconcat("absent:", key, NULL);

    if (record == NULL || timer_ms(since, timer, now_ms) >= q_json_int(record, "quiet_ms", 0)) {
        return true;
    }
    g_hash_table_add(timers, g_steal_pointer(&timer));
    return false;
}

static gboolean
is_absent(gpointer key, gpointer value, gpointer present)
{
    return !g_hash_table_contains(present, key);
}

GPtrArray *
notify_conditions_step(JsonObject *reported, GHashTable *since, const GPtrArray *findings,
                       int64_t now_ms)
{
    GPtrArray *events = notify_events_new();
    g_autoptr(GHashTable) present = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);

    for (guint i = 0; i < findings->len; i++) {
        const GPtrArray *conditions = ((const NotifyFindings *)findings->pdata[i])->present;

        for (guint k = 0; k < conditions->len; k++) {
            const Condition *condition = conditions->pdata[k];

            g_hash_table_add(present, g_strdup(condition->key));
            if (has_lasted(since, condition, now_ms) && events->len < STEP_MAX_EVENTS) {
                report_begin(reported, condition, events);
            }
        }
    }
    g_autoptr(GList) keys = json_object_get_members(reported);
    for (GList *item = keys; item != NULL && events->len < STEP_MAX_EVENTS; item = item->next) {
        g_autofree char *key = g_strdup(item->data);

        if (!g_hash_table_contains(present, key) && !is_unknown(findings, key)
            && has_ended(reported, since, key, now_ms, present)) {
            report_end(reported, key, events);
        }
    }
    g_hash_table_foreach_remove(since, is_absent, present);
    return events;
}
