#include "notify/core/batch.h"
#include <string.h>
#include "base/property_string.h"

enum { ID_DIGITS = 32 };

bool
notify_is_collected(const NotifyEvent *event)
{
    const char *type = notify_event_field(event, "type");

    return type != NULL && !q_is_word_of("fencing replication vzdump", type);
}

static void
batch_free(gpointer data)
{
    NotifyBatch *batch = data;

    g_free(batch->id);
    g_ptr_array_unref(batch->entries);
    g_free(batch);
}

/* A time further ahead than any backoff comes from a clock that was set back since. */
static bool
is_due(const NotifyDelivery *delivery, int64_t now_ms)
{
    int64_t longest_ms = delivery->attempts > 0 ? NOTIFY_RETRY_MAX_MS : NOTIFY_COLLECT_MS;

    return delivery->due_ms <= now_ms || delivery->due_ms > now_ms + longest_ms;
}

/* Deliveries with the same key are one message. */
static char *
batch_key(const NotifyEntry *entry, const NotifyDelivery *delivery)
{
    const NotifyEvent *event = entry->event;

    if (delivery->message_id != NULL) {
        return g_strdup(delivery->message_id);
    }
    return notify_is_collected(event)
               ? g_strdup_printf("%s %d", notify_event_field(event, "type"), (int)event->severity)
               : g_strdup(event->id);
}

static char *
derived_id(const GPtrArray *entries)
{
    g_autoptr(GChecksum) sum = g_checksum_new(G_CHECKSUM_SHA256);

    if (entries->len == 1) {
        return g_strdup(((const NotifyEntry *)entries->pdata[0])->event->id);
    }
    for (guint i = 0; i < entries->len; i++) {
        const char *id = ((const NotifyEntry *)entries->pdata[i])->event->id;
        g_checksum_update(sum, (const guchar *)id, (gssize)strlen(id) + 1);
    }
    return g_strndup(g_checksum_get_string(sum), ID_DIGITS);
}

GPtrArray *
notify_batches_due(const NotifyLedger *ledger, const char *target, bool with_retries,
                   int64_t now_ms)
{
    GPtrArray *batches = g_ptr_array_new_with_free_func(batch_free);
    g_autoptr(GHashTable) by_key = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);

    for (guint i = 0; i < ledger->entries->len; i++) {
        NotifyEntry *entry = ledger->entries->pdata[i];
        const NotifyDelivery *delivery = notify_entry_delivery(entry, target);

        if (delivery == NULL || delivery->state != NOTIFY_PENDING
            || (delivery->attempts > 0 && !with_retries)) {
            continue;
        }
        g_autofree char *key = batch_key(entry, delivery);
        NotifyBatch *batch = g_hash_table_lookup(by_key, key);
        /* The oldest event decides when a batch is due; younger ones join it. */
        if (batch == NULL && is_due(delivery, now_ms)) {
            batch = g_new0(NotifyBatch, 1);
            *batch = (NotifyBatch){ .id = g_strdup(delivery->message_id),
                                    .entries = g_ptr_array_new(),
                                    .is_retry = delivery->attempts > 0 };
            g_ptr_array_add(batches, batch);
            g_hash_table_insert(by_key, g_steal_pointer(&key), batch);
        }
        if (batch != NULL) {
            g_ptr_array_add(batch->entries, entry);
        }
    }
    for (guint i = 0; i < batches->len; i++) {
        NotifyBatch *batch = batches->pdata[i];

        if (batch->id == NULL) {
            batch->id = derived_id(batch->entries);
        }
    }
    return batches;
}

static bool
is_shared(const GPtrArray *events, const char *field)
{
    const char *first = notify_event_field(events->pdata[0], field);

    for (guint i = 1; i < events->len; i++) {
        if (g_strcmp0(notify_event_field(events->pdata[i], field), first) != 0) {
            return false;
        }
    }
    return true;
}

static NotifyEvent *
merge_several(const GPtrArray *events)
{
    const NotifyEvent *first = events->pdata[0];
    g_autoptr(GString) message = g_string_new(NULL);
    g_autofree char *title = g_strdup_printf("%s (and %u more)", first->title, events->len - 1);
    g_autoptr(GList) fields = json_object_get_members(first->fields);

    for (guint i = 0; i < events->len; i++) {
        const NotifyEvent *event = events->pdata[i];

        g_string_append_printf(message, "%s%s\n%s%s", i > 0 ? "\n" : "", event->title,
                               event->message, g_str_has_suffix(event->message, "\n") ? "" : "\n");
    }
    if (message->len > NOTIFY_MESSAGE_MAX_BYTES) { /* all titles, rather than a few details */
        g_string_truncate(message, 0);
        for (guint i = 0; i < events->len; i++) {
            g_string_append_printf(message, "%s\n", ((const NotifyEvent *)events->pdata[i])->title);
        }
    }
    NotifyEvent *merged = notify_event_new(NULL, NULL, first->severity, title, message->str);
    merged->time_ms = first->time_ms;
    for (GList *field = fields; field != NULL; field = field->next) {
        if (is_shared(events, field->data)) {
            notify_event_set_field(merged, field->data, notify_event_field(first, field->data));
        }
    }
    return merged;
}

NotifyEvent *
notify_batch_merge(const GPtrArray *events, const char *id)
{
    NotifyEvent *merged =
        events->len == 1 ? notify_event_copy(events->pdata[0]) : merge_several(events);

    g_free(merged->id);
    merged->id = g_strdup(id);
    return merged;
}
