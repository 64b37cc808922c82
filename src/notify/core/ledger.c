#include "notify/core/ledger.h"
#include <string.h>
#include "base/json_fields.h"
#include "base/json_write.h"
#include "base/shorten.h"
#include "notify/core/batch.h"
#include "notify/core/ha_notice.h"

enum { ERROR_MAX_BYTES = 300, SHRINK_STEP = 50 };

static const char *const state_names[] = { "pending", "sent", "failed", NULL };

static const QJsonField delivery_fields[] = {
    Q_JSON_FIELD(NotifyDelivery, target, "name", Q_FIELD_TEXT, .is_required = true),
    Q_JSON_FIELD(NotifyDelivery, state, "state", Q_FIELD_ENUM, .words = state_names,
                 .absent = NOTIFY_FAILED, .is_closed = true, .is_required = true),
    Q_JSON_FIELD(NotifyDelivery, attempts, "attempts", Q_FIELD_INT, .max = G_MAXINT - 1,
                 .is_required = true),
    Q_JSON_FIELD(NotifyDelivery, time_s, "time", Q_FIELD_INT),
    Q_JSON_FIELD(NotifyDelivery, error, "error", Q_FIELD_STRING),
    Q_JSON_FIELD(NotifyDelivery, due_ms, "due-ms", Q_FIELD_INT),
    Q_JSON_FIELD(NotifyDelivery, message_id, "message-id", Q_FIELD_STRING),
    { 0 },
};

static const QJsonField ledger_fields[] = {
    Q_JSON_FIELD(NotifyLedger, targets, "targets", Q_FIELD_TABLE, .is_required = true),
    Q_JSON_FIELD(NotifyLedger, fenced, "fenced", Q_FIELD_TABLE, .is_required = true),
    Q_JSON_FIELD(NotifyLedger, dropped, "dropped", Q_FIELD_INT, .is_required = true),
    { 0 },
};

static void
delivery_free(gpointer delivery)
{
    q_json_fields_free(delivery_fields, delivery);
}

/* @event: (transfer full) */
static NotifyEntry *
entry_new(NotifyEvent *event)
{
    NotifyEntry *entry = g_new0(NotifyEntry, 1);

    entry->event = event;
    entry->deliveries = g_ptr_array_new_with_free_func(delivery_free);
    return entry;
}

static void
entry_free(gpointer data)
{
    NotifyEntry *entry = data;

    notify_event_free(entry->event);
    g_ptr_array_unref(entry->deliveries);
    g_free(entry->file);
    g_free(entry);
}

/* An entry refers to its file only while it is needed. */
static void
release_file(NotifyEntry *entry)
{
    for (guint i = 0; i < entry->deliveries->len; i++) {
        if (((NotifyDelivery *)entry->deliveries->pdata[i])->state == NOTIFY_PENDING) {
            return;
        }
    }
    g_clear_pointer(&entry->file, g_free);
}

void
notify_ledger_free(NotifyLedger *ledger)
{
    if (ledger != NULL) {
        g_ptr_array_unref(ledger->entries);
        q_json_fields_free(ledger_fields, ledger);
    }
}

NotifyEntry *
notify_ledger_find(const NotifyLedger *ledger, const char *id)
{
    for (guint i = ledger->entries->len; i-- > 0;) {
        NotifyEntry *entry = ledger->entries->pdata[i];

        if (strcmp(entry->event->id, id) == 0) {
            return entry;
        }
    }
    return NULL;
}

NotifyDelivery *
notify_entry_delivery(const NotifyEntry *entry, const char *target)
{
    for (guint i = 0; i < entry->deliveries->len; i++) {
        NotifyDelivery *delivery = entry->deliveries->pdata[i];

        if (strcmp(delivery->target, target) == 0) {
            return delivery;
        }
    }
    return NULL;
}

/* ------------------------------------------------------------------ reading */

static void
read_entry(NotifyLedger *ledger, JsonObject *object)
{
    NotifyEvent *event = notify_event_from_json(object, NULL);

    if (event == NULL) {
        return;
    }
    NotifyEntry *entry = entry_new(event);
    g_autoptr(GPtrArray) targets = q_json_objects(object, "targets");
    entry->file = g_strdup(q_json_string(object, "file", NULL));
    entry->queued_ms = q_json_int(object, "queued-ms", 0);
    entry->size_bytes = CLAMP(q_json_int(object, "size", 0), 0, NOTIFY_MESSAGE_MAX_BYTES);
    for (guint i = 0; i < targets->len; i++) {
        g_ptr_array_add(entry->deliveries, q_json_fields_new(delivery_fields, targets->pdata[i],
                                                             sizeof(NotifyDelivery)));
    }
    if (entry->file == NULL) {
        notify_entry_fail(entry, NULL, "the text of the event is lost");
    }
    release_file(entry);
    g_ptr_array_add(ledger->entries, entry);
}

NotifyLedger *
notify_ledger_parse(const char *text)
{
    g_autoptr(JsonObject) object = q_json_parse_or_empty(text);
    g_autoptr(GPtrArray) events = q_json_objects(object, "events");
    NotifyLedger *ledger = q_json_fields_new(ledger_fields, object, sizeof *ledger);

    ledger->entries = g_ptr_array_new_with_free_func(entry_free);
    for (guint i = 0; i < events->len; i++) {
        read_entry(ledger, events->pdata[i]);
    }
    return ledger;
}

/* ------------------------------------------------------------------ changing */

static int64_t
last_attempt_s(const NotifyLedger *ledger, const char *target)
{
    JsonObject *status = q_json_object(ledger->targets, target);

    return status != NULL
               ? q_json_int(status, "last-error-time", q_json_int(status, "last-success", 0))
               : 0;
}

void
notify_ledger_add(NotifyLedger *ledger, const NotifyEvent *event, const char *file,
                  const char *const *targets, int64_t now_ms)
{
    const char *node = notify_event_field(event, "hostname");

    if (notify_ledger_find(ledger, event->id) != NULL) {
        return;
    }
    NotifyEntry *entry = entry_new(notify_event_copy(event));
    entry->event->message[0] = '\0';
    entry->file = g_strdup(file);
    entry->queued_ms = now_ms;
    entry->size_bytes = (int64_t)strlen(event->message);
    for (; *targets != NULL; targets++) {
        NotifyDelivery *delivery = g_new0(NotifyDelivery, 1);
        int64_t sent_s = q_json_int(event->sent, *targets, 0);

        *delivery = (NotifyDelivery){
            .target = g_strdup(*targets),
            .state = sent_s > 0 ? NOTIFY_SENT : NOTIFY_PENDING,
            .attempts = sent_s > 0,
            .time_s = sent_s,
            .due_ms = now_ms + (notify_is_collected(event) ? NOTIFY_COLLECT_MS : 0),
        };
        g_ptr_array_add(entry->deliveries, delivery);
        if (sent_s > 0 && sent_s > last_attempt_s(ledger, *targets)) {
            notify_ledger_record_target(ledger, *targets, NULL, MIN(sent_s, now_ms / 1000) * 1000);
        }
    }
    release_file(entry);
    g_ptr_array_add(ledger->entries, entry);
    if (node != NULL && notify_event_is_completed_fence(event)) {
        json_object_set_int_member(ledger->fenced, node, event->time_ms / 1000);
    }
}

static void
set_error(NotifyDelivery *delivery, const char *error)
{
    g_free(delivery->error);
    delivery->error = error != NULL ? q_shorten(error, ERROR_MAX_BYTES) : NULL;
}

void
notify_entry_fail(NotifyEntry *entry, const char *target, const char *error)
{
    for (guint i = 0; i < entry->deliveries->len; i++) {
        NotifyDelivery *delivery = entry->deliveries->pdata[i];

        if (delivery->state == NOTIFY_PENDING
            && (target == NULL || strcmp(delivery->target, target) == 0)) {
            delivery->state = NOTIFY_FAILED;
            set_error(delivery, error);
        }
    }
    release_file(entry);
}

void
notify_ledger_record_target(NotifyLedger *ledger, const char *target, const char *error,
                            int64_t now_ms)
{
    JsonObject *before = q_json_object(ledger->targets, target);
    JsonObject *status = before != NULL ? q_json_object_copy(before) : json_object_new();

    json_object_set_object_member(ledger->targets, target, status);
    if (error != NULL) {
        g_autofree char *text = q_shorten(error, ERROR_MAX_BYTES);
        json_object_set_string_member(status, "last-error", text);
        json_object_set_int_member(status, "last-error-time", now_ms / 1000);
        return;
    }
    json_object_set_int_member(status, "last-success", now_ms / 1000);
    json_object_remove_member(status, "last-error");
    json_object_remove_member(status, "last-error-time");
    for (guint i = 0; i < ledger->entries->len; i++) {
        NotifyDelivery *delivery = notify_entry_delivery(ledger->entries->pdata[i], target);

        if (delivery != NULL && delivery->state == NOTIFY_PENDING && delivery->attempts > 0) {
            delivery->due_ms = MIN(delivery->due_ms, now_ms);
        }
    }
}

static int64_t
backoff_ms(int attempts)
{
    return MIN((int64_t)NOTIFY_RETRY_FIRST_MS << MIN(attempts - 1, 16), NOTIFY_RETRY_MAX_MS);
}

void
notify_ledger_record(NotifyLedger *ledger, const char *target, const char *message_id,
                     const char *const *ids, const char *error, int64_t now_ms)
{
    for (; *ids != NULL; ids++) {
        NotifyEntry *entry = notify_ledger_find(ledger, *ids);
        NotifyDelivery *delivery = entry != NULL ? notify_entry_delivery(entry, target) : NULL;

        /* A success counts even for a delivery that was given up while it was in flight. */
        if (delivery == NULL || delivery->state == NOTIFY_SENT
            || (delivery->state == NOTIFY_FAILED && error != NULL)) {
            continue;
        }
        delivery->attempts++;
        delivery->time_s = now_ms / 1000;
        delivery->due_ms = now_ms + backoff_ms(delivery->attempts);
        delivery->state = error == NULL                                    ? NOTIFY_SENT
                          : entry->queued_ms <= now_ms - NOTIFY_GIVE_UP_MS ? NOTIFY_FAILED
                                                                           : NOTIFY_PENDING;
        g_free(delivery->message_id);
        delivery->message_id = g_strdup(message_id);
        set_error(delivery, error);
        release_file(entry);
    }
    notify_ledger_record_target(ledger, target, error, now_ms);
}

/* ------------------------------------------------------------------ limits */

static bool
queue_is_over_limit(const NotifyLedger *ledger)
{
    int64_t count = 0, bytes = 0;

    for (guint i = 0; i < ledger->entries->len; i++) {
        const NotifyEntry *entry = ledger->entries->pdata[i];

        count += entry->file != NULL;
        bytes += entry->file != NULL ? entry->size_bytes : 0;
    }
    return count > NOTIFY_PENDING_MAX || bytes > NOTIFY_PENDING_MAX_BYTES;
}

static bool
drop_pending(NotifyLedger *ledger)
{
    NotifyEntry *least = NULL;

    for (guint i = 0; i < ledger->entries->len; i++) {
        NotifyEntry *entry = ledger->entries->pdata[i];

        if (entry->file != NULL
            && (least == NULL || entry->event->severity < least->event->severity)) {
            least = entry;
        }
    }
    if (least != NULL) {
        notify_entry_fail(least, NULL, "dropped: the notification queue is full");
        ledger->dropped++;
    }
    return least != NULL;
}

static const char *
type_of(const NotifyEntry *entry)
{
    return q_json_string(entry->event->fields, "type", "");
}

/* Forgets one finished event if there are more than @keep. */
static bool
forget_finished(NotifyLedger *ledger, guint keep)
{
    g_autoptr(GHashTable) counts = g_hash_table_new(g_str_hash, g_str_equal);
    guint finished = 0, most = 0, oldest = 0;

    for (guint i = ledger->entries->len; i-- > 0;) {
        const NotifyEntry *entry = ledger->entries->pdata[i];

        if (entry->file != NULL) {
            continue;
        }
        guint count = GPOINTER_TO_UINT(g_hash_table_lookup(counts, type_of(entry))) + 1;
        g_hash_table_insert(counts, (gpointer)type_of(entry), GUINT_TO_POINTER(count));
        finished++;
        if (count >= most) {
            most = count;
            oldest = i;
        }
    }
    if (finished > keep) {
        g_ptr_array_remove_index(ledger->entries, oldest);
    }
    return finished > keep;
}

/* ------------------------------------------------------------------ writing */

static JsonArray *
deliveries_json(const NotifyEntry *entry, bool for_file)
{
    JsonArray *rows = json_array_new();

    for (guint i = 0; i < entry->deliveries->len; i++) {
        NotifyDelivery shown = *(const NotifyDelivery *)entry->deliveries->pdata[i];

        if (!for_file || shown.state != NOTIFY_PENDING) {
            shown.due_ms = 0;
            shown.message_id = NULL;
        }
        json_array_add_object_element(rows, q_json_fields_write(delivery_fields, &shown));
    }
    return rows;
}

static JsonObject *
entry_json(const NotifyEntry *entry, bool for_file)
{
    const NotifyEvent *event = entry->event;
    JsonObject *row = json_object_new();

    json_object_set_string_member(row, "id", event->id);
    json_object_set_int_member(row, for_file ? "time-ms" : "time",
                               for_file ? event->time_ms : event->time_ms / 1000);
    json_object_set_string_member(row, "severity", notify_severity_name(event->severity));
    json_object_set_string_member(row, "title", event->title);
    json_object_set_object_member(row, "fields", json_object_ref(event->fields));
    json_object_set_array_member(row, "targets", deliveries_json(entry, for_file));
    if (for_file && entry->file != NULL) {
        json_object_set_string_member(row, "file", entry->file);
        json_object_set_int_member(row, "queued-ms", entry->queued_ms);
        json_object_set_int_member(row, "size", entry->size_bytes);
    }
    return row;
}

JsonObject *
notify_entry_row(const NotifyEntry *entry)
{
    JsonObject *row = entry_json(entry, false);

    json_object_set_string_member(row, "type", type_of(entry));
    return row;
}

static char *
format_ledger(const NotifyLedger *ledger)
{
    g_autoptr(JsonObject) object = q_json_fields_write(ledger_fields, ledger);
    JsonArray *events = json_array_new();

    for (guint i = 0; i < ledger->entries->len; i++) {
        json_array_add_object_element(events, entry_json(ledger->entries->pdata[i], true));
    }
    json_object_set_array_member(object, "events", events);
    return q_json_object_text(object, Q_JSON_COMPACT);
}

char *
notify_ledger_text(NotifyLedger *ledger)
{
    while (queue_is_over_limit(ledger)) {
        drop_pending(ledger);
    }
    while (forget_finished(ledger, NOTIFY_HISTORY_MAX)) {
    }
    for (;;) {
        g_autofree char *text = format_ledger(ledger);

        if (strlen(text) <= NOTIFY_FILE_MAX_BYTES || ledger->entries->len == 0) {
            return g_steal_pointer(&text);
        }
        for (int i = 0; i < SHRINK_STEP; i++) {
            if (!forget_finished(ledger, 0)) {
                drop_pending(ledger);
            }
        }
    }
}
