#include "activity/views/events.h"
#include <inttypes.h>
#include "base/section_config.h"
#include "ha/core/insight/event_sentence.h"

constexpr guint FILES_SHOWN = 3;

typedef struct {
    const ActivityRecords *records;
    const ActivityFilter *filter;
    JsonArray *events;
} Merge;

typedef struct {
    int64_t time_s, end_s; /* @end_s: of a task */
    const char *source, *severity, *node;
    uint32_t vmid;
    bool names_node, names_vm; /* it concerns the filter's, though its own is another */
} Event;

static bool
is_wanted(const Merge *merge, const Event *event)
{
    const ActivityFilter *filter = merge->filter;

    return MAX(event->time_s, event->end_s) >= merge->records->since_s
           && (filter->until_s == 0 || event->time_s <= filter->until_s)
           && (filter->vmid == 0 || filter->vmid == event->vmid || event->names_vm)
           && (filter->node == nullptr || g_str_equal(filter->node, event->node)
               || event->names_node);
}

/* @text: (transfer full). @members: those of @from that the event gets too */
static void
add(Merge *merge, const Event *event, char *text, JsonObject *from, const char *const *members)
{
    JsonObject *row = q_json_with_int("time", event->time_s);

    json_object_set_string_member(row, "source", event->source);
    json_object_set_string_member(row, "severity", event->severity);
    json_object_set_string_member(row, "node", event->node);
    json_object_set_string_member(row, "text", text);
    if (event->vmid != 0) {
        json_object_set_int_member(row, "vmid", event->vmid);
    }
    for (; *members != nullptr; members++) {
        if (json_object_has_member(from, *members)) {
            json_object_set_member(row, *members, json_object_dup_member(from, *members));
        }
    }
    json_array_add_object_element(merge->events, row);
    g_free(text);
}

static void
add_decision(Merge *merge, JsonObject *decision, JsonObject *fields)
{
    static const char *const members[] = { "unconfirmed", nullptr };
    const char *master = q_json_string(decision, "node", "");
    const char *node = merge->filter->node != nullptr ? merge->filter->node : "";
    bool moves = activity_is(fields, "event", "service-recovered move-decided");
    Event event = {
        .time_s = q_json_int(decision, "at_s", 0),
        .source = "ha",
        .severity = activity_is(fields, "level", "err")    ? "error"
                    : activity_is(fields, "level", "warn") ? "warning"
                                                           : "info",
        .node = q_json_string(fields, moves ? "to" : "node", master),
        .vmid = activity_vmid(q_json_string(fields, "sid", "")),
        .names_node = activity_is(fields, moves ? "from" : "target", node),
    };

    if (!activity_is(fields, "event", "notification lock-acquired") && is_wanted(merge, &event)) {
        add(merge, &event, ha_event_sentence(fields, master), decision, members);
    }
}

static void
add_task(Merge *merge, JsonObject *task)
{
    static const char *const members[] = { "upid",   "type",    "id",   "user",
                                           "status", "endtime", nullptr };
    const char *id = q_json_string(task, "id", "");
    Event event = { .time_s = q_json_int(task, "starttime", 0),
                    .end_s = q_json_int(task, "endtime", 0),
                    .source = "task",
                    .severity = activity_task_severity(task),
                    .node = q_json_string(task, "node", ""),
                    .vmid = activity_vmid(id) };

    if (is_wanted(merge, &event)) {
        add(merge, &event,
            g_strdup_printf("%s%s%s by %s: %s", q_json_string(task, "type", ""),
                            *id != '\0' ? " " : "", id, q_json_string(task, "user", ""),
                            q_json_string(task, "status", "result unknown")),
            task, members);
    }
}

static void
add_revision(Merge *merge, JsonObject *revision)
{
    static const char *const members[] = { "revision", "user", "command", "files", nullptr };
    JsonArray *files = q_json_array(revision, "files");
    guint count = json_array_get_length(files);
    const char *user = q_json_string(revision, "user", "");
    g_autofree char *directory = g_strconcat("nodes/", merge->filter->node, "/", nullptr);
    g_autoptr(GString) text = g_string_new(nullptr);
    Event event = { .time_s = q_json_int(revision, "time", 0),
                    .source = "config",
                    .severity = "info",
                    .node = q_json_string(revision, "node", ""),
                    .vmid = merge->filter->vmid };

    g_string_printf(text, "revision %" PRId64 "%s%s:", q_json_int(revision, "revision", 0),
                    *user != '\0' ? " by " : "", user);
    for (guint i = 0; i < count; i++) {
        event.names_node |= g_str_has_prefix(q_json_string_at(files, i), directory);
        if (i < FILES_SHOWN) {
            g_string_append_printf(text, " %s", q_json_string_at(files, i));
        }
    }
    if (count > FILES_SHOWN) {
        g_string_append_printf(text, " and %u more", count - FILES_SHOWN);
    }
    if (is_wanted(merge, &event)) {
        add(merge, &event, g_strdup(text->str), revision, members);
    }
}

static bool
has_decision_at(const ActivityRecords *records, int64_t time_s)
{
    ACTIVITY_FOR_EACH (decision, records->decisions) {
        if (ABS(q_json_int(decision, "at_s", 0) - time_s) <= 1) {
            return true;
        }
    }
    return false;
}

/* The notifications of a failover outlive the node whose record has its decisions. */
static bool
repeats_other_record(const ActivityRecords *records, JsonObject *notification)
{
    return activity_is(notification, "type", "summary")
           || (activity_is(notification, "type", "fencing ha-recovered")
               && has_decision_at(records, q_json_int(notification, "time", 0)));
}

static void
add_notification(Merge *merge, JsonObject *notification)
{
    static const char *const members[] = { "type", "fields", nullptr };
    JsonObject *fields = q_json_object(notification, "fields");
    const char *state = q_json_string(fields, "state", nullptr);
    g_auto(GStrv) vms = q_split_list(q_json_string(fields, "vms", ""));
    Event event = { .time_s = q_json_int(notification, "time", 0),
                    .source = state != nullptr ? "finding" : "notice",
                    .severity = activity_is(notification, "severity", "warning error")
                                    ? q_json_string(notification, "severity", "")
                                    : "info",
                    .node = q_json_string(fields, "hostname", ""),
                    .vmid = activity_vmid(q_json_string(fields, "vmid", "")) };

    for (char **vm = vms; *vm != nullptr; vm++) {
        event.names_vm |= activity_vmid(*vm) == merge->filter->vmid;
    }
    if (is_wanted(merge, &event) && !repeats_other_record(merge->records, notification)) {
        add(merge, &event, g_strdup(q_json_string(notification, "title", "")), notification,
            members);
    }
}

static void
add_backwards(Merge *merge, JsonArray *rows, void (*add_row)(Merge *, JsonObject *))
{
    for (guint i = rows != nullptr ? json_array_get_length(rows) : 0; i-- > 0;) {
        add_row(merge, q_json_object_at(rows, i));
    }
}

JsonObject *
activity_events(const ActivityRecords *records, const ActivityFilter *filter)
{
    g_autoptr(JsonArray) all = json_array_new();
    Merge merge = { records, filter, all };

    ACTIVITY_FOR_EACH (decision, records->decisions) {
        ACTIVITY_FOR_EACH (fields, q_json_array(decision, "data")) {
            add_decision(&merge, decision, fields);
        }
    }
    ACTIVITY_FOR_EACH (task, records->tasks) {
        add_task(&merge, task);
    }
    add_backwards(&merge, records->revisions, add_revision);
    add_backwards(&merge, records->notifications, add_notification);

    g_autoptr(JsonArray) sorted = activity_sorted(all, "time");
    int64_t count = json_array_get_length(sorted);
    guint omitted = filter->limit > 0 ? (guint)MAX(count - filter->limit, 0) : 0;
    JsonObject *result = q_json_with_int("since", records->since_s);
    JsonArray *events = json_array_new();

    for (guint i = omitted; i < count; i++) {
        json_array_add_object_element(events, json_object_ref(q_json_object_at(sorted, i)));
    }
    json_object_set_array_member(result, "events", events);
    json_object_set_int_member(result, "omitted", omitted);
    json_object_set_array_member(result, "gaps", json_array_ref(records->gaps));
    return result;
}
