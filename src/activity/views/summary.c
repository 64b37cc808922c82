#include "activity/views/summary.h"
#include "activity/views/outages.h"
#include "base/section_config.h"

static void
count(JsonObject *object, const char *name, int64_t amount)
{
    json_object_set_int_member(object, name, q_json_int(object, name, 0) + amount);
}

/* Returns: how many tasks of @types (nullable: all) have ended in the period with an error, or
 * without */
static int64_t
count_tasks(const ActivityRecords *records, const char *types, bool failed)
{
    int64_t sum = 0;

    ACTIVITY_FOR_EACH (task, records->tasks) {
        sum += q_json_int(task, "endtime", -1) >= records->since_s
               && (types == nullptr || activity_is(task, "type", types))
               && g_str_equal(activity_task_severity(task), "error") == failed;
    }
    return sum;
}

static JsonObject *
backups_of(const ActivityRecords *records)
{
    JsonObject *backups = q_json_with_int("total", json_array_get_length(records->backups));
    JsonArray *missing = json_array_new(), *damaged = json_array_new();
    int64_t since_s = MAX(records->since_s, 1), verified = 0;

    ACTIVITY_FOR_EACH (vm, records->backups) {
        if (q_json_int(vm, "made", 0) < since_s) {
            json_array_add_object_element(missing,
                                          q_json_with_int("vmid", q_json_int(vm, "vmid", 0)));
        }
        if (q_json_bool(vm, "damaged", false)) {
            json_array_add_object_element(damaged,
                                          q_json_with_int("vmid", q_json_int(vm, "vmid", 0)));
        } else {
            verified += q_json_int(vm, "verified", 0) >= since_s;
        }
    }
    count(backups, "made",
          json_array_get_length(records->backups) - json_array_get_length(missing));
    count(backups, "verified", verified);
    count(backups, "archives-verified", count_tasks(records, "qmverify", false));
    count(backups, "failed-tasks", count_tasks(records, "vzdump verify qmverify sync", true));
    json_object_set_array_member(backups, "missing", missing);
    json_object_set_array_member(backups, "damaged", damaged);
    return backups;
}

static bool
holds_disks(JsonObject *storage)
{
    g_auto(GStrv) content = q_split_list(q_json_string(storage, "content", ""));

    return g_strv_contains((const char *const *)content, "images");
}

/* A shared storage counts once, and a local one on each node that remains. */
static JsonArray *
space_left(const ActivityRecords *records, GHashTable *remaining)
{
    g_autoptr(GHashTable) rows = g_hash_table_new(g_str_hash, g_str_equal);
    JsonArray *storages = json_array_new();

    ACTIVITY_FOR_EACH (storage, records->resources) {
        if (!activity_is(storage, "type", "storage")
            || !g_hash_table_contains(remaining, q_json_string(storage, "node", ""))
            || !holds_disks(storage)) {
            continue;
        }
        const char *id = q_json_string(storage, "storage", "");
        JsonObject *row = g_hash_table_lookup(rows, id);
        bool is_first = row == nullptr, is_shared = q_json_bool(storage, "shared", false);
        bool is_known = activity_is(storage, "status", "available")
                        && json_object_has_member(storage, "maxdisk");

        if (is_first) {
            json_array_add_object_element(storages, row = q_json_with_string("storage", id));
            g_hash_table_insert(rows, (char *)id, row);
        }
        bool has_figure = json_object_has_member(row, "free");
        if (is_known && (is_shared ? !has_figure : is_first || has_figure)) {
            count(row, "free", q_json_int(storage, "maxdisk", 0) - q_json_int(storage, "disk", 0));
        } else if (!is_shared) {
            json_object_remove_member(row, "free");
        }
    }
    return storages;
}

static JsonObject *
reserve_of(const ActivityRecords *records, JsonObject *loss)
{
    JsonObject *reserve = q_json_with_string("node", q_json_string(loss, "lost", ""));
    g_autoptr(GHashTable) remaining = g_hash_table_new(g_str_hash, g_str_equal);
    bool is_known = true;
    double memory = 0;

    count(reserve, "quorate", q_json_bool(loss, "quorate", false));
    if (!q_json_bool(loss, "quorate", false)) {
        return reserve;
    }
    ACTIVITY_FOR_EACH (node, q_json_array(loss, "nodes")) {
        if (!activity_is(node, "state", "offline")) {
            g_hash_table_add(remaining, (char *)q_json_string(node, "node", ""));
            is_known &= json_object_has_member(node, "vm_memory");
            memory += json_object_get_double_member_with_default(node, "vm_memory", 0)
                      - json_object_get_double_member_with_default(node, "memory_after", 0);
        }
    }
    if (is_known) {
        count(reserve, "memory", (int64_t)memory);
    }
    count(reserve, "unplaced", json_array_get_length(q_json_array(loss, "unplaced")));
    json_object_set_array_member(reserve, "storages", space_left(records, remaining));
    return reserve;
}

JsonObject *
activity_summary(const ActivityRecords *records)
{
    JsonObject *summary = q_json_with_int("since", records->since_s);
    g_autoptr(JsonArray) reserves = json_array_new();

    count(summary, "time", records->now_s);
    json_object_set_array_member(summary, "outages", activity_outages(records));
    count(summary, "failed-tasks", count_tasks(records, nullptr, true));
    if (records->verdict != nullptr) {
        json_object_set_object_member(summary, "verdict", json_object_ref(records->verdict));
    }
    if (records->backups != nullptr) {
        json_object_set_object_member(summary, "backups", backups_of(records));
    }
    ACTIVITY_FOR_EACH (loss, records->losses) {
        json_array_add_object_element(reserves, reserve_of(records, loss));
    }
    g_autoptr(JsonArray) by_memory = activity_sorted(reserves, "memory");
    json_object_set_array_member(summary, "reserves", activity_sorted(by_memory, "quorate"));
    json_object_set_array_member(summary, "gaps", json_array_ref(records->gaps));
    return summary;
}
