#include "activity/views/records.h"
#include <string.h>
#include "base/property_string.h"
#include "notify/core/ledger.h"

constexpr int64_t CLOCK_SLACK_S = 60; /* reading the records takes less */

void
activity_records_init(ActivityRecords *records, int64_t since_s, int64_t now_s)
{
    *records = (ActivityRecords){ since_s, now_s, .decisions = json_array_new(),
                                  .tasks = json_array_new(), .gaps = json_array_new() };
}

void
activity_records_clear(ActivityRecords *records)
{
    JsonArray **arrays[] = { &records->decisions,     &records->tasks,   &records->revisions,
                             &records->notifications, &records->gaps,    &records->resources,
                             &records->offline,       &records->backups, &records->losses };

    for (size_t i = 0; i < G_N_ELEMENTS(arrays); i++) {
        g_clear_pointer(arrays[i], json_array_unref);
    }
    g_clear_pointer(&records->verdict, json_object_unref);
}

bool
activity_is(JsonObject *row, const char *name, const char *words)
{
    const char *value = q_json_string(row, name, "");

    return *value != '\0' && q_is_word_of(words, value);
}

typedef struct {
    int64_t key;
    JsonObject *row;
} Keyed;

static int
by_key(gconstpointer a, gconstpointer b)
{
    int64_t x = ((const Keyed *)a)->key, y = ((const Keyed *)b)->key;

    return (x > y) - (x < y);
}

JsonArray *
activity_sorted(JsonArray *rows, const char *name)
{
    g_autoptr(GArray) keyed = g_array_new(false, false, sizeof(Keyed));
    JsonArray *sorted = json_array_new();

    ACTIVITY_FOR_EACH (row, rows) {
        g_array_append_vals(keyed, &(Keyed){ q_json_int(row, name, 0), row }, 1);
    }
    g_array_sort(keyed, by_key);
    for (guint i = 0; i < keyed->len; i++) {
        json_array_add_object_element(sorted, json_object_ref(g_array_index(keyed, Keyed, i).row));
    }
    return sorted;
}

uint32_t
activity_vmid(const char *id)
{
    char *end;
    bool has_prefix = g_str_has_prefix(id, "vm:") || g_str_has_prefix(id, "vm_");
    uint64_t vmid = g_ascii_strtoull(id + (has_prefix ? 3 : 0), &end, 10);

    return vmid >= 100 && vmid <= UINT32_MAX && strchr("@-", *end) != nullptr ? (uint32_t)vmid : 0;
}

const char *
activity_task_severity(JsonObject *task)
{
    const char *status = q_json_string(task, "status", "");

    return !json_object_has_member(task, "endtime") || g_str_equal(status, "OK") ? "info"
           : g_str_has_prefix(status, "WARNINGS: ")                              ? "warning"
                                                                                 : "error";
}

JsonObject *
activity_add_gap(ActivityRecords *records, const char *kind, const char *record, const char *node,
                 const char *reason)
{
    JsonObject *gap = q_json_with_string("kind", kind);

    q_json_set_optional(gap, "record", record);
    q_json_set_optional(gap, "node", node);
    q_json_set_optional(gap, "reason", reason);
    json_array_add_object_element(records->gaps, gap);
    return gap;
}

/* @begins_s: the record has dropped older entries; 0: none. @newest_s: of its newest entry */
static void
check_span(ActivityRecords *records, const char *record, const char *node, int64_t begins_s,
           int64_t newest_s)
{
    if (begins_s != 0 && begins_s >= records->since_s) {
        json_object_set_int_member(activity_add_gap(records, "cut", record, node, nullptr), "time",
                                   begins_s);
    }
    if (newest_s > records->now_s + CLOCK_SLACK_S) {
        activity_add_gap(records, "clock", record, node, nullptr);
    }
}

void
activity_add_decisions(ActivityRecords *records, const char *node, JsonArray *rows)
{
    JsonObject *first = q_json_object_at(rows, 0);
    bool is_cut = first != nullptr && q_json_int(first, "n", 0) > 1;
    int64_t newest_s = 0;

    ACTIVITY_FOR_EACH (row, rows) {
        newest_s = MAX(newest_s, q_json_int(row, "at_s", 0));
        json_array_add_object_element(records->decisions, json_object_ref(row));
    }
    check_span(records, "decisions", node, is_cut ? q_json_int(first, "at_s", 0) : 0, newest_s);
}

void
activity_add_tasks(ActivityRecords *records, const char *node, JsonArray *rows, size_t kept_bytes)
{
    int64_t oldest_s = records->now_s, newest_s = 0;
    size_t bytes = 0;

    for (guint i = json_array_get_length(rows); i-- > 0;) {
        JsonObject *row = q_json_object_at(rows, i);

        /* The list has the line "UPID HEXTIME STATUS" for each, in the order of their ends. */
        bytes += strlen(q_json_string(row, "upid", "")) + strlen(" 00000000 \n")
                 + strlen(q_json_string(row, "status", ""));
        oldest_s = MIN(oldest_s, q_json_int(row, "endtime", oldest_s));
        newest_s = MAX(newest_s, q_json_int(row, "starttime", 0));
        json_array_add_object_element(records->tasks, json_object_ref(row));
    }
    check_span(records, "tasks", node, bytes > kept_bytes ? oldest_s : 0, newest_s);
}

/* A full ledger forgets the oldest event of its most frequent type. So only the types within one of
 * the highest count can have lost any. */
void
activity_add_notifications(ActivityRecords *records, JsonArray *rows)
{
    g_autoptr(JsonObject) counts = json_object_new(), oldest = json_object_new();
    int64_t most = 0, begins_s = 0, newest_s = 0;

    records->notifications = json_array_ref(rows);
    ACTIVITY_FOR_EACH (row, rows) {
        const char *type = q_json_string(row, "type", "");

        json_object_set_int_member(counts, type, q_json_int(counts, type, 0) + 1);
        json_object_set_int_member(oldest, type, q_json_int(row, "time", 0));
        most = MAX(most, q_json_int(counts, type, 0));
        newest_s = MAX(newest_s, q_json_int(row, "time", 0));
    }
    ACTIVITY_FOR_EACH (row, json_array_get_length(rows) >= NOTIFY_HISTORY_MAX ? rows : nullptr) {
        const char *type = q_json_string(row, "type", "");

        if (q_json_int(counts, type, 0) >= most - 1) {
            begins_s = MAX(begins_s, q_json_int(oldest, type, 0));
        }
    }
    check_span(records, "notifications", nullptr, begins_s, newest_s);
}

void
activity_records_sort(ActivityRecords *records)
{
    g_autoptr(JsonArray) decisions = records->decisions, tasks = records->tasks;

    records->decisions = activity_sorted(decisions, "at_s");
    records->tasks = activity_sorted(tasks, "starttime");
}
