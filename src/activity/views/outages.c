#include "activity/views/outages.h"
#include "base/json_write.h"
#include "base/property_string.h"
#include "base/section_config.h"
#include "ha/core/insight/timeline.h"

constexpr int64_t SAME_OUTAGE_S = 60; /* between the begins that two records give one outage */
constexpr int64_t SHUTDOWN_S = 600;   /* that a node may take to go down, or to boot */
constexpr int64_t RENEWAL_S = 10;     /* between two signs of life of a node */

typedef struct {
    const char *kind, *node;
    int64_t begin_s, end_s; /* 0: unknown */
    const char *orderly;    /* (nullable): "reboot" or "shutdown" */
    JsonObject *failover;   /* (nullable): of ha_timeline() */
    bool is_ongoing, is_partial, began_earlier;
    JsonArray *vms;
    GHashTable *rows; /* VM ID -> its element of @vms */
} Outage;

typedef struct {
    const ActivityRecords *records;
    GPtrArray *outages;
    GHashTable *resources; /* VM ID -> its row */
    GHashTable *tasks;     /* VM ID -> JsonArray: its tasks that may have started or stopped it */
} Search;

static void
outage_free(gpointer data)
{
    Outage *outage = data;

    json_array_unref(outage->vms);
    g_hash_table_unref(outage->rows);
    g_free(outage);
}

static Outage *
add_outage(Search *search, const char *kind, const char *node, int64_t begin_s)
{
    Outage *outage = g_new(Outage, 1);

    *outage = (Outage){ kind,
                        node,
                        begin_s,
                        .is_partial = q_is_word_of("node boot", kind),
                        .vms = json_array_new(),
                        .rows = g_hash_table_new(nullptr, nullptr) };
    g_ptr_array_add(search->outages, outage);
    return outage;
}

/* Returns: (nullable): the last one that had begun at @time_s */
static Outage *
find_outage(const Search *search, const char *kind, const char *node, int64_t time_s)
{
    Outage *found = nullptr;

    for (guint i = 0; i < search->outages->len; i++) {
        Outage *outage = search->outages->pdata[i];

        if (g_str_equal(outage->kind, kind) && g_str_equal(outage->node, node)
            && outage->begin_s <= time_s
            && (found == nullptr || outage->begin_s >= found->begin_s)) {
            found = outage;
        }
    }
    return found;
}

static void
end_outage(Outage *outage, int64_t time_s)
{
    if (outage != nullptr && (outage->end_s == 0 || time_s < outage->end_s)) {
        outage->end_s = time_s;
    }
}

/* Returns: (transfer none) (nullable): the VM's row, whose "begin" is @time_s if it is new */
static JsonObject *
hit(Outage *outage, uint32_t vmid, int64_t time_s)
{
    JsonObject *vm = g_hash_table_lookup(outage->rows, GUINT_TO_POINTER(vmid));

    if (vm == nullptr && vmid != 0) {
        vm = q_json_with_int("vmid", vmid);
        json_object_set_int_member(vm, "begin", time_s != 0 ? time_s : outage->begin_s);
        json_array_add_object_element(outage->vms, vm);
        g_hash_table_insert(outage->rows, GUINT_TO_POINTER(vmid), vm);
    }
    return vm;
}

/* ------------------------------------------------------------------ finding them */

static void
hit_all(Outage *outage, JsonObject *fields, int64_t time_s)
{
    g_auto(GStrv) vms = q_split_list(q_json_string(fields, "vms", ""));

    for (char **vm = vms; *vm != nullptr; vm++) {
        hit(outage, activity_vmid(*vm), time_s);
    }
}

/* It explains the next outage of its node that HA has recorded. */
static void
take_shutdown(Search *search, JsonObject *row)
{
    JsonObject *fields = q_json_object(row, "fields");
    const char *node = q_json_string(fields, "hostname", "");
    int64_t time_s = q_json_int(row, "time", 0);
    Outage *outage = nullptr;

    for (Outage *next = find_outage(search, "node", node, time_s + SHUTDOWN_S);
         next != nullptr && next->begin_s >= time_s - RENEWAL_S;
         next = find_outage(search, "node", node, next->begin_s - 1)) {
        outage = next;
    }
    if (outage == nullptr || outage->orderly != nullptr) {
        outage = add_outage(search, "node", node, time_s);
    }
    outage->orderly = q_json_string(fields, "action", "shutdown");
    outage->is_partial = false;
    hit_all(outage, fields, time_s);
}

static void
take_decision(Search *search, JsonObject *event, int64_t time_s)
{
    bool returns = activity_is(event, "event", "node-state")
                   && activity_is(event, "to", "online maintenance")
                   && !activity_is(event, "from", "online");
    bool hits = activity_is(event, "event", "service-state") && activity_is(event, "to", "fence")
                && !activity_is(event, "from", "stopped error");
    Outage *outage = returns || hits
                         ? find_outage(search, "node", q_json_string(event, "node", ""), time_s)
                         : nullptr;

    if (returns) {
        end_outage(outage, time_s);
    } else if (outage != nullptr) {
        hit(outage, activity_vmid(q_json_string(event, "sid", "")), 0);
    }
}

/* HA has the better times, so its record of the same outage is kept.
 * @time_s: when the node was offline. @unknown_s: the begin, if @fields has none */
static Outage *
take_node_down(Search *search, JsonObject *fields, int64_t time_s, int64_t unknown_s)
{
    const char *node = q_json_string(fields, "hostname", "");
    int64_t left_s = q_json_int(fields, "left", unknown_s);
    Outage *outage = find_outage(search, "node", node, time_s);
    bool is_orderly =
        outage != nullptr && outage->orderly != nullptr && !json_object_has_member(fields, "vms");

    if (outage == nullptr || (outage->end_s != 0 && outage->end_s < time_s)
        || outage->begin_s < left_s - (is_orderly ? SHUTDOWN_S : SAME_OUTAGE_S)) {
        outage = add_outage(search, "node", node, left_s);
        outage->began_earlier = left_s == time_s;
    }
    outage->is_partial &= !json_object_has_member(fields, "left");
    hit_all(outage, fields, 0);
    return outage;
}

/* One cause, such as a full storage, hits several VMs. */
static void
take_vm_fault(Search *search, const char *kind, JsonObject *fields, int64_t time_s)
{
    const char *node = q_json_string(fields, "hostname", "");
    uint32_t vmid = activity_vmid(q_json_string(fields, "vmid", ""));
    Outage *outage = find_outage(search, kind, node, time_s);
    bool is_late = json_object_has_member(fields, "late");

    if (outage == nullptr || outage->begin_s < time_s - SAME_OUTAGE_S
        || outage->began_earlier != is_late
        || g_hash_table_contains(outage->rows, GUINT_TO_POINTER(vmid))) {
        outage = add_outage(search, kind, node, time_s);
    }
    outage->began_earlier = is_late;
    hit(outage, vmid, time_s);
}

static void
end_pause(Search *search, uint32_t vmid, int64_t time_s)
{
    for (guint i = search->outages->len; i-- > 0;) {
        Outage *outage = search->outages->pdata[i];
        JsonObject *vm = g_hash_table_lookup(outage->rows, GUINT_TO_POINTER(vmid));

        if (vm != nullptr && g_str_equal(outage->kind, "pause")) {
            json_object_set_int_member(vm, "downtime", MAX(time_s - q_json_int(vm, "begin", 0), 0));
            outage->end_s = time_s;
            return;
        }
    }
}

static void
take_notification(Search *search, JsonObject *row)
{
    JsonObject *fields = q_json_object(row, "fields");
    const char *node = q_json_string(fields, "hostname", "");
    int64_t time_s = q_json_int(row, "time", 0);
    bool is_node = activity_is(row, "type", "node-down"),
         is_pause = activity_is(row, "type", "vm-paused");

    if (activity_is(fields, "state", "end") && is_pause) {
        end_pause(search, activity_vmid(q_json_string(fields, "vmid", "")), time_s);
    } else if (activity_is(fields, "state", "end")) {
        if (activity_is(row, "type", "node-down quorum")) {
            end_outage(find_outage(search, is_node ? "node" : "quorum", node, time_s), time_s);
        }
    } else if (is_node) {
        take_node_down(search, fields, time_s, time_s);
    } else if (is_pause || activity_is(row, "type", "vm-crashed")) {
        take_vm_fault(search, is_pause ? "pause" : "crash", fields, time_s);
    } else if (activity_is(row, "type", "vm-down") && activity_is(fields, "cause", "start")) {
        take_vm_fault(search, "start", fields, time_s);
    } else if (activity_is(row, "type", "quorum")) {
        add_outage(search, "quorum", node, time_s)->began_earlier = true;
    }
}

/* If all nodes lose power at once, none is left to record that. */
static void
take_boot(Search *search, JsonObject *resource)
{
    const char *node = q_json_string(resource, "node", "");
    int64_t boot_s = search->records->now_s - q_json_int(resource, "uptime", 0);
    Outage *outage = find_outage(search, "node", node, boot_s + SAME_OUTAGE_S);
    bool is_open = outage != nullptr && outage->orderly != nullptr && outage->end_s == 0
                   && !outage->is_ongoing && outage->begin_s < boot_s;

    if (boot_s >= search->records->now_s) {
        return;
    }
    if (is_open && boot_s <= outage->begin_s + SHUTDOWN_S) {
        outage->end_s = boot_s;
    } else if (is_open || outage == nullptr
               || (outage->end_s != 0 && outage->end_s < boot_s - SAME_OUTAGE_S)) {
        add_outage(search, "boot", node, 0)->end_s = boot_s;
    }
}

/* A run record ends once, and soon after its node is back. */
static bool
explains_loss(const Search *search, const Outage *outage, uint32_t vmid, int64_t time_s)
{
    if (outage->orderly != nullptr) {
        return false;
    }
    JsonObject *vm = g_hash_table_lookup(outage->rows, GUINT_TO_POINTER(vmid));
    int64_t delay_s = vm != nullptr || outage->begin_s == 0 ? SHUTDOWN_S : SAME_OUTAGE_S;

    ACTIVITY_FOR_EACH (task, g_hash_table_lookup(search->tasks, GUINT_TO_POINTER(vmid))) {
        if (activity_is(task, "type", "qmstart") && q_json_int(task, "endtime", 0) < time_s
            && q_json_int(task, "starttime", 0) >= (outage->begin_s ?: outage->end_s)) {
            return false; /* this is the end of a later run */
        }
    }
    return (vm == nullptr || !json_object_has_member(vm, "dead"))
           && (outage->end_s == 0 || outage->end_s >= time_s - delay_s)
           && (outage->begin_s != 0 || outage->end_s <= time_s + SAME_OUTAGE_S);
}

/* The run record of a failed node was removed: after its boot, or to start the VM elsewhere. */
static void
take_lost_vm(Search *search, JsonObject *row)
{
    JsonObject *fields = q_json_object(row, "fields");
    const char *node = q_json_string(fields, "hostname", "");
    uint32_t vmid = activity_vmid(q_json_string(fields, "vmid", ""));
    int64_t time_s = q_json_int(row, "time", 0);
    Outage *outage = find_outage(search, "node", node, time_s);

    if (!activity_is(fields, "cause", "node") || vmid == 0) {
        return;
    }
    outage = outage != nullptr && explains_loss(search, outage, vmid, time_s) ? outage : nullptr;
    for (guint i = 0; outage == nullptr && i < search->outages->len; i++) {
        Outage *boot = search->outages->pdata[i];

        if (g_str_equal(boot->kind, "boot") && g_str_equal(boot->node, node)
            && explains_loss(search, boot, vmid, time_s)) {
            outage = boot;
        }
    }
    if (outage == nullptr) {
        outage = add_outage(search, "boot", node, 0);
        outage->end_s = time_s;
    }
    JsonObject *vm = hit(outage, vmid, 0);

    outage->is_partial = false;
    json_object_set_int_member(vm, "dead", time_s);
    if (json_object_has_member(fields, "shared")) {
        json_object_set_int_member(vm, "lost", 0);
    }
}

/* Oldest first. @type: (nullable): all */
static void
take_each(Search *search, const char *type, void (*take)(Search *, JsonObject *))
{
    JsonArray *rows = search->records->notifications;

    for (guint i = rows != nullptr ? json_array_get_length(rows) : 0; i-- > 0;) {
        if (type == nullptr || activity_is(q_json_object_at(rows, i), "type", type)) {
            take(search, q_json_object_at(rows, i));
        }
    }
}

/* ------------------------------------------------------------------ what became of the VMs */

static void
set_restarted(JsonObject *vm, int64_t start_s, bool is_exact)
{
    json_object_set_string_member(vm, "outcome", "restarted");
    json_object_set_int_member(vm, "downtime", MAX(start_s - q_json_int(vm, "begin", 0), 1));
    q_json_set_nonzero(vm, "at-most", !is_exact);
}

static void
take_recovery(JsonObject *vm, JsonObject *service)
{
    if (activity_is(service, "cause", "alive")) {
        json_object_set_string_member(vm, "outcome", "survived");
    } else if (json_object_has_member(service, "started_s")) {
        set_restarted(vm, q_json_int(service, "answers_s", q_json_int(service, "started_s", 0)),
                      true);
    }
    if (json_object_has_member(service, "placed_s")) {
        json_object_set_int_member(vm, "lost", q_json_int(service, "lost_s", 0));
    }
}

/* A start is only known to be the first if the VM was not stopped or migrated before it, and all
 * lists were read. */
static JsonObject *
find_start(const Search *search, uint32_t vmid, int64_t begin_s, bool *is_first)
{
    *is_first = true;
    ACTIVITY_FOR_EACH (gap, search->records->gaps) {
        *is_first &= !(activity_is(gap, "record", "tasks") || activity_is(gap, "kind", "offline"))
                     || q_json_int(gap, "time", INT64_MAX) < begin_s;
    }
    ACTIVITY_FOR_EACH (task, g_hash_table_lookup(search->tasks, GUINT_TO_POINTER(vmid))) {
        if (q_json_int(task, "starttime", 0) < begin_s) {
            continue;
        }
        if (activity_is(task, "type", "qmstart")) {
            return task;
        }
        *is_first &= q_json_int(task, "endtime", 0) <= begin_s;
    }
    return nullptr;
}

/* @dead_s: when the end of its run was noticed, which the next start may have done */
static JsonObject *
find_restart(const Search *search, uint32_t vmid, int64_t dead_s)
{
    ACTIVITY_FOR_EACH (task, g_hash_table_lookup(search->tasks, GUINT_TO_POINTER(vmid))) {
        if (activity_is(task, "type", "qmstart") && q_json_int(task, "endtime", 0) >= dead_s) {
            return task;
        }
    }
    return nullptr;
}

/* In an orderly shutdown, HA migrates a VM or stops it with a task. Without one, the VM has run on
 * for an unknown time. */
static void
take_departure(const Search *search, const Outage *outage, JsonObject *vm)
{
    gpointer vmid = GUINT_TO_POINTER(q_json_int(vm, "vmid", 0));
    int64_t begin_s = q_json_int(vm, "begin", 0);

    ACTIVITY_FOR_EACH (task, g_hash_table_lookup(search->tasks, vmid)) {
        int64_t end_s = q_json_int(task, "endtime", 0);

        if (end_s < begin_s
            || (activity_is(task, "type", "qmstart")
                && q_json_int(task, "starttime", 0) <= begin_s)) {
            continue;
        }
        if (!activity_is(task, "type", "qmstop qmshutdown qmigrate")
            || !activity_is(task, "node", outage->node)
            || end_s > (outage->end_s ?: begin_s + SHUTDOWN_S)) {
            break;
        }
        q_json_set_optional(vm, "outcome",
                            activity_is(task, "type", "qmigrate") ? "migrated" : nullptr);
        json_object_set_int_member(vm, "begin", end_s);
        return;
    }
    json_object_set_int_member(vm, "at-most", 1);
}

static void
follow_vm(const Search *search, const Outage *outage, JsonObject *vm)
{
    uint32_t vmid = (uint32_t)q_json_int(vm, "vmid", 0);
    int64_t begin_s = q_json_int(vm, "begin", 0);

    /* The node has worked on after its last sign of life, so a start before its loss is no restart.
     */
    if (outage->failover != nullptr && outage->orderly == nullptr) {
        begin_s = MAX(begin_s, q_json_int(outage->failover, "begin_s", 0));
    }
    g_autoptr(JsonObject) destroyed = json_object_new();
    JsonObject *now = g_hash_table_lookup(search->resources, GUINT_TO_POINTER(vmid)) ?: destroyed;
    int64_t start_s = search->records->now_s - q_json_int(now, "uptime", 0);
    bool runs = activity_is(now, "status", "running") && begin_s != 0, is_first = false;
    JsonObject *task = begin_s != 0 ? find_start(search, vmid, begin_s, &is_first) : nullptr;

    if (runs && start_s < begin_s && g_str_equal(outage->kind, "node")) {
        json_object_set_string_member(vm, "outcome", "survived");
    } else if (task != nullptr || (runs && start_s >= begin_s)) {
        set_restarted(vm, task != nullptr ? q_json_int(task, "endtime", 0) : start_s,
                      task != nullptr && is_first);
        /* On another node, it may have been recovered from a replica by hand. */
        if (activity_is(task ?: now, "node", outage->node) && !json_object_has_member(vm, "lost")) {
            json_object_set_int_member(vm, "lost", 0);
        }
    } else {
        bool is_offline = outage->is_ongoing && activity_is(now, "node", outage->node);
        JsonObject *restart = find_restart(search, vmid, q_json_int(vm, "dead", INT64_MAX));
        bool is_restarted =
            restart != nullptr
            || (json_object_has_member(vm, "dead") && activity_is(now, "status", "running"));

        if (restart != nullptr && activity_is(restart, "node", outage->node)) {
            json_object_set_int_member(vm, "lost", 0);
        }

        json_object_set_string_member(vm, "outcome",
                                      is_restarted                            ? "restarted"
                                      : is_offline                            ? "offline"
                                      : activity_is(now, "status", "stopped") ? "stopped"
                                                                              : "unknown");
    }
}

static JsonObject *
outage_row(const Search *search, const Outage *outage)
{
    JsonObject *row = q_json_with_string("kind", outage->kind);

    json_object_set_string_member(row, "node", outage->node);
    q_json_set_nonzero(row, "begin", outage->begin_s);
    q_json_set_nonzero(row, "end", outage->end_s);
    q_json_set_nonzero(row, "ongoing", outage->is_ongoing);
    q_json_set_nonzero(row, "partial", outage->is_partial);
    q_json_set_nonzero(row, "began-earlier", outage->began_earlier);
    q_json_set_optional(row, "orderly", outage->orderly);
    ACTIVITY_FOR_EACH (vm, outage->orderly != nullptr ? outage->vms : nullptr) {
        take_departure(search, outage, vm);
    }
    ACTIVITY_FOR_EACH (service, outage->failover != nullptr
                                    ? q_json_array(outage->failover, "services")
                                    : nullptr) {
        JsonObject *vm = g_hash_table_lookup(
            outage->rows, GUINT_TO_POINTER(activity_vmid(q_json_string(service, "sid", ""))));

        if (vm != nullptr) {
            take_recovery(vm, service);
        }
    }
    ACTIVITY_FOR_EACH (vm, outage->vms) {
        if (g_str_equal(outage->kind, "pause")) {
            json_object_set_string_member(vm, "outcome", "paused");
        } else if (!json_object_has_member(vm, "outcome")) {
            follow_vm(search, outage, vm);
        }
        if (outage->began_earlier && g_str_equal(outage->kind, "crash")) {
            json_object_remove_member(vm, "downtime");
        }
        if (!json_object_has_member(vm, "downtime")) {
            json_object_remove_member(vm, "at-most");
        }
        json_object_remove_member(vm, "begin");
        json_object_remove_member(vm, "dead");
    }
    json_object_set_array_member(row, "vms", activity_sorted(outage->vms, "vmid"));
    return row;
}

static void
index_vms(Search *search)
{
    ACTIVITY_FOR_EACH (resource, search->records->resources) {
        if (activity_is(resource, "type", "qemu")) {
            g_hash_table_insert(search->resources,
                                GUINT_TO_POINTER(q_json_int(resource, "vmid", 0)), resource);
        } else if (activity_is(resource, "type", "node")) {
            take_boot(search, resource);
        }
    }
    ACTIVITY_FOR_EACH (task, search->records->tasks) {
        gpointer vmid = GUINT_TO_POINTER(activity_vmid(q_json_string(task, "id", "")));

        if (!activity_is(task, "type",
                         "qmstart qmstop qmshutdown qmreboot qmsuspend qmigrate qmdestroy")
            || !json_object_has_member(task, "endtime")
            || g_str_equal(activity_task_severity(task), "error")) {
            continue;
        }
        if (!g_hash_table_contains(search->tasks, vmid)) {
            g_hash_table_insert(search->tasks, vmid, json_array_new());
        }
        json_array_add_object_element(g_hash_table_lookup(search->tasks, vmid),
                                      json_object_ref(task));
    }
}

static int
by_time(gconstpointer left, gconstpointer right)
{
    const Outage *a = *(Outage *const *)left, *b = *(Outage *const *)right;
    int64_t x = a->begin_s ?: a->end_s, y = b->begin_s ?: b->end_s;

    return (x > y) - (x < y);
}

JsonArray *
activity_outages(const ActivityRecords *records)
{
    g_autoptr(GPtrArray) outages = g_ptr_array_new_with_free_func(outage_free);
    g_autoptr(GHashTable) resources = g_hash_table_new(nullptr, nullptr);
    g_autoptr(GHashTable) tasks =
        g_hash_table_new_full(nullptr, nullptr, nullptr, (GDestroyNotify)json_array_unref);
    g_autoptr(JsonArray) failovers = ha_timeline(records->decisions);
    Search search = { records, outages, resources, tasks };
    JsonArray *rows = json_array_new();

    ACTIVITY_FOR_EACH (failover, failovers) {
        add_outage(&search, "node", q_json_string(failover, "node", ""),
                   q_json_int(failover, "seen_s", q_json_int(failover, "begin_s", 0)))
            ->failover = failover;
    }
    take_each(&search, "node-shutdown", take_shutdown);
    ACTIVITY_FOR_EACH (decision, records->decisions) {
        ACTIVITY_FOR_EACH (event, q_json_array(decision, "data")) {
            take_decision(&search, event, q_json_int(decision, "at_s", 0));
        }
    }
    take_each(&search, nullptr, take_notification);
    ACTIVITY_FOR_EACH (fields, records->offline) {
        /* Without HA, or without quorum, nothing else may have recorded it. */
        Outage *outage = take_node_down(&search, fields, INT64_MAX, 0);

        outage->is_partial = false;
        outage->is_ongoing = true;
    }
    index_vms(&search);
    take_each(&search, "vm-down", take_lost_vm);
    g_ptr_array_sort(outages, by_time);
    for (guint i = 0; i < outages->len; i++) {
        const Outage *outage = outages->pdata[i];

        if (outage->is_ongoing || MAX(outage->begin_s, outage->end_s) >= records->since_s) {
            json_array_add_object_element(rows, outage_row(&search, outage));
        }
    }
    return rows;
}
