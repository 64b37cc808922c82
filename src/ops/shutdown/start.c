#include <string.h>
#include <unistd.h>
#include "backup/cancel.h"
#include "cfs/datacenter.h"
#include "guest/core/node_config.h"
#include "guest/onboot.h"
#include "ops/ha/files.h"
#include "ops/shutdown/local.h"
#include "ops/shutdown/plan.h"
#include "ops/shutdown/tasks.h"
#include "ops/vm/config.h"
#include "sys/clock.h"
#include "sys/record.h"
#include "task/task.h"

#define USED_LISTS_PATH "nodes/%s/cluster-startups" /* one list ID per line, newest first */

enum {
    WORKERS = 4,
    START_TRIES = 3,
    RETRY_MS = 10000,
    START_LATE_MS = 120000, /* other VMs wait this long for one whose turn has come */
    PLAIN_TRIES = 30,       /* one a second, until the API of a plain node responds */
    LOCK_WAIT_MS = 1000,
    USED_LISTS_MAX_BYTES = 16 * 1024, /* about 400 startups */
};

typedef struct {
    Ops *ops;
    ShutdownReport report;
    char *missing;           /* the nodes that were last logged as awaited */
    GPtrArray *absent;       /* the awaited VMs of those nodes, when the record was last open */
    int64_t recovery_end_ms; /* until then, later VMs wait for HA to recover them */
    int64_t turn;            /* the rank that starts now */
    GArray *held;            /* the IDs of the VMs of later ranks, which HA must not start yet */
    /* Of one tick: */
    const ShutdownCluster *cluster;
    const HaStatus *ha;
    int64_t waited_s; /* since this node first had quorum */
    int free_workers;
} Start;

/* ------------------------------------------------------------------ one VM */

bool
shutdown_start_vm_run(Ops *ops, uint32_t vmid, GError **error)
{
    GuestCall guest;

    if (!ops_guest_call(ops, vmid, &guest, error)) {
        return false;
    }
    /* A missed backup may have begun. This also unlocks a VM after an interrupted operation. */
    return backup_cancel(guest.cfs, vmid, error) && guest_start(&guest, error);
}

/* Returns: (nullable): why this task does not start the VM
 * @is_awaited: set if HA is about to start it here */
static const char *
reason_to_skip(const Start *start, uint32_t vmid, bool *is_awaited)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(GuestFile) file = guest_file_read(start->cluster->cfs, NULL, vmid, &error);
    g_autofree char *sid = g_strdup_printf("vm:%u", vmid);
    const HaService *service = ha_status_service(start->ha, sid);
    g_auto(GuestHa) ha = { 0 };

    if (file == NULL && g_error_matches(error, Q_ERROR, Q_ERROR_NOT_FOUND)) {
        return "it is no longer on this node";
    }
    if (!guest_ha_read(start->cluster->cfs, vmid, &ha, NULL) || !ha.managed) {
        return NULL;
    }
    if (!g_str_equal(ha.state, "started")) {
        return "its requested HA state is not 'started'";
    }
    bool is_armed =
        start->ha->disarm_mode == NULL || g_str_equal(start->ha->disarm_state, "deferred");
    bool is_recovered =
        service != NULL
        && (service->state == HA_STATE_FENCE || service->state == HA_STATE_RECOVERY);
    *is_awaited = is_armed && !is_recovered && service != NULL && service->state != HA_STATE_ERROR;
    return is_armed || is_recovered ? "HA starts it" : NULL;
}

static void
note_failure(Start *start, JsonObject *vm, const char *why)
{
    int64_t tries = q_json_int(vm, "tries", 0) + 1;

    g_print("VM %u: the start has failed (attempt %d of %d): %s\n", shutdown_vm_id(vm), (int)tries,
            START_TRIES, why);
    json_object_set_int_member(vm, "tries", tries);
    json_object_set_int_member(vm, "retry-ms", q_clock_boot_ms() + RETRY_MS);
    shutdown_vm_set(vm, tries < START_TRIES ? "waiting" : "failed");
    if (tries >= START_TRIES) {
        ops_warn(start->ops, "VM %u was not started", shutdown_vm_id(vm));
    }
}

static void
launch(Start *start, JsonObject *vm)
{
    g_autofree char *id = g_strdup_printf("%u", shutdown_vm_id(vm));
    g_autoptr(JsonObject) arguments = q_json_with_string("vmid", id);
    TaskSpec spec = { "qmstart", id, "root@pam", SHUTDOWN_START_VM_METHOD, arguments };
    g_autoptr(GError) error = NULL;
    g_autofree char *upid = task_start(&spec, &error);

    if (upid == NULL) {
        note_failure(start, vm, error->message);
        return;
    }
    g_print("VM %s: starting\n", id);
    json_object_set_string_member(vm, "task", upid);
    shutdown_vm_set(vm, "starting");
    start->free_workers--;
}

static void
begin_start(Start *start, JsonObject *vm)
{
    uint32_t vmid = shutdown_vm_id(vm);
    bool is_awaited = false;
    const char *reason = reason_to_skip(start, vmid, &is_awaited);
    int64_t turn_ms = q_json_int(vm, "turn-ms", q_clock_boot_ms());

    json_object_set_int_member(vm, "turn-ms", turn_ms);
    if (is_awaited && !q_json_bool(vm, "late", false)) {
        return;
    }
    if (reason != NULL) {
        g_print("VM %u: skipped, because %s\n", vmid, reason);
        shutdown_vm_set(vm, "skipped");
    } else if (q_clock_boot_ms() >= q_json_int(vm, "retry-ms", 0)
               && guest_storage_is_ready(start->cluster->cfs, vmid,
                                         (q_clock_boot_ms() - turn_ms) / 1000)) {
        launch(start, vm);
    }
}

static bool
probe_has_succeeded(const Start *start, const char *node, uint32_t vmid)
{
    g_autofree char *path = g_strdup_printf("nodes/%s/lrm_status", node);
    g_autofree char *text = cfs_read(start->cluster->cfs, path, NULL, NULL, NULL);
    g_autoptr(HaLrmStatus) lrm = text != NULL ? ha_lrm_status_parse(text, NULL) : NULL;
    g_autofree char *sid = g_strdup_printf("vm:%u", vmid);

    return lrm != NULL && lrm->ready != NULL && g_hash_table_contains(lrm->ready, sid);
}

/* A VM is up when its task has ended, its probe has succeeded and its `up` delay has passed. */
static void
watch_start(Start *start, JsonObject *vm)
{
    g_autoptr(Upid) task = upid_parse(q_json_string(vm, "task", ""), NULL);
    uint32_t vmid = shutdown_vm_id(vm);
    bool is_late = q_json_bool(vm, "late", false);

    if (task != NULL && task_running(task)) {
        start->free_workers -= !is_late;
        return;
    }
    json_object_remove_member(vm, "task");
    if (task != NULL && !guest_running(vmid)) {
        g_autofree char *status = task_status(task);

        note_failure(start, vm, status);
        return;
    }
    if (!json_object_has_member(vm, "up-ms")
        && (is_late || !q_json_bool(vm, "probe", false)
            || probe_has_succeeded(start, start->cluster->node, vmid))) {
        json_object_set_int_member(vm, "up-ms", q_clock_boot_ms() + q_json_int(vm, "up", 0) * 1000);
    }
    if (q_clock_boot_ms() >= q_json_int(vm, "up-ms", G_MAXINT64)) {
        g_print("VM %u: %s\n", vmid, is_late ? "was started" : "is up");
        shutdown_vm_set(vm, "up");
    }
}

static void
watch_vm(Start *start, JsonObject *vm)
{
    if (shutdown_vm_is(vm, "starting")) {
        watch_start(start, vm);
    } else if (shutdown_vm_is(vm, "waiting") && guest_running(shutdown_vm_id(vm))) {
        shutdown_vm_set(vm, "starting"); /* by a user or by HA */
        json_object_set_int_member(vm, "turn-ms", q_clock_boot_ms());
    }
    if (shutdown_vm_is_pending(vm) && !json_object_has_member(vm, "up-ms")
        && !q_json_bool(vm, "late", false)
        && q_clock_boot_ms() - START_LATE_MS > q_json_int(vm, "turn-ms", G_MAXINT64)) {
        g_print("VM %u: its storage, start or probe takes long; other VMs no longer wait for it\n",
                shutdown_vm_id(vm));
        json_object_set_int_member(vm, "late", 1);
    }
}

/* ------------------------------------------------------------------ the other nodes */

static bool
has_ha_resource(const HaStatus *ha, const char *node)
{
    g_autoptr(GList) services = g_hash_table_get_values(ha->services);

    for (const GList *item = services; item != NULL; item = item->next) {
        if (g_strcmp0(((const HaService *)item->data)->node, node) == 0) {
            return true;
        }
    }
    return false;
}

static bool
is_plain(const ShutdownCluster *cluster, const char *node)
{
    JsonObject *entry = shutdown_record_node(cluster, node);

    return entry != NULL && q_json_bool(entry, "plain", false)
           && !json_object_has_member(cluster->reports, node);
}

static bool
is_back(const ShutdownCluster *cluster, const char *node)
{
    JsonObject *report = q_json_object(cluster->reports, node);

    if (is_plain(cluster, node)) {
        return shutdown_is_online(cluster, node) && shutdown_has_rebooted(cluster, node);
    }
    return g_str_equal(node, cluster->node) || (report != NULL && !shutdown_goes_down(report));
}

/* Adds the VMs of the nodes that are not back to @vms. Returns: (transfer full): their names */
static char *
find_missing(const Start *start, GPtrArray *vms)
{
    const ShutdownCluster *cluster = start->cluster;
    JsonObject *nodes = q_json_object(cluster->record, "nodes");
    g_autoptr(GList) names = nodes != NULL ? json_object_get_members(nodes) : NULL;
    GString *missing = g_string_new(NULL);

    for (const GList *item = names; item != NULL; item = item->next) {
        const char *node = item->data;
        g_autoptr(GPtrArray) its =
            is_back(cluster, node) ? NULL : shutdown_record_vms(cluster, node);

        if (its != NULL && (its->len > 0 || has_ha_resource(start->ha, node))
            && !cfs_node_is_removed(cluster->cfs, node)) {
            g_string_append_printf(missing, "%s%s", missing->len > 0 ? ", " : "", node);
            g_ptr_array_extend_and_steal(vms, g_steal_pointer(&its));
        }
    }
    return g_string_free(missing, FALSE);
}

static const HaService *
service_of(const Start *start, JsonObject *vm)
{
    g_autofree char *sid = g_strdup_printf("vm:%u", shutdown_vm_id(vm));

    return ha_status_service(start->ha, sid);
}

/* After the wait, only HA can start a VM of a missing node. */
static void
forget_unmanaged(Start *start)
{
    for (guint i = start->absent->len; i-- > 0;) {
        if (service_of(start, start->absent->pdata[i]) == NULL) {
            g_ptr_array_remove_index(start->absent, i);
        }
    }
}

static void
watch_recovery(const Start *start, JsonObject *vm)
{
    const HaService *service = service_of(start, vm);

    if (service != NULL && !json_object_has_member(vm, "up-ms") && service->running
        && shutdown_is_online(start->cluster, service->node)
        && (!q_json_bool(vm, "probe", false)
            || probe_has_succeeded(start, service->node, shutdown_vm_id(vm)))) {
        json_object_set_int_member(vm, "up-ms", q_clock_boot_ms() + q_json_int(vm, "up", 0) * 1000);
    }
    int64_t end_ms = shutdown_vm_rank(vm) <= start->turn ? start->recovery_end_ms : G_MAXINT64;
    if (service == NULL || q_clock_boot_ms() >= q_json_int(vm, "up-ms", end_ms)) {
        shutdown_vm_set(vm, "up");
    }
}

/* Returns: (transfer full): the names of the missing nodes */
static char *
update_absent(Start *start)
{
    if (!shutdown_record_is_open(start->cluster)) {
        for (guint i = 0; i < start->absent->len; i++) {
            watch_recovery(start, start->absent->pdata[i]);
        }
        return g_strdup("");
    }
    g_ptr_array_set_size(start->absent, 0);
    char *missing = find_missing(start, start->absent);
    if (json_object_has_member(start->cluster->record, "waited")) {
        forget_unmanaged(start);
    }
    start->recovery_end_ms = q_clock_boot_ms() + START_LATE_MS;
    return missing;
}

/* Probes and `up` delays hold back later VMs, but not HA. */
static bool
all_are_started(const GPtrArray *vms)
{
    for (guint i = 0; i < vms->len; i++) {
        JsonObject *vm = vms->pdata[i];

        if ((shutdown_vm_is(vm, "waiting") || json_object_has_member(vm, "task"))
            && !q_json_bool(vm, "late", false)) {
            return false;
        }
    }
    return true;
}

static void
start_on_plain_node(Start *start, const char *node, uint32_t vmid, int *tries)
{
    g_autofree char *path = g_strdup_printf("/nodes/%s/qemu/%u/status/start", node, vmid);
    g_autoptr(JsonObject) parameters = json_object_new();

    for (; !shutdown_is_requested(); sleep(1)) {
        g_autoptr(GError) error = NULL;
        g_autoptr(JsonNode) upid =
            start->ops->host->call_node(start->ops->data, node, "POST", path, parameters, &error);

        if (upid != NULL || ++*tries >= PLAIN_TRIES) {
            g_print("VM %u: requested its start on %s: %s\n", vmid, node,
                    upid != NULL ? "OK" : error->message);
            return;
        }
    }
}

/* Such a node starts only its HA VMs and those with `onboot` by itself. */
static void
start_on_plain_nodes(Start *start)
{
    const ShutdownCluster *cluster = start->cluster;
    g_autoptr(GPtrArray) vms = shutdown_vms_new();
    int tries = 0;

    shutdown_vms_add(vms, cluster->record);
    for (guint i = vms->len; i-- > 0;) {
        const char *node = q_json_string(vms->pdata[i], "node", "");
        uint32_t vmid = shutdown_vm_id(vms->pdata[i]);
        g_autoptr(GuestFile) file = is_plain(cluster, node) && is_back(cluster, node)
                                        ? guest_file_read(cluster->cfs, node, vmid, NULL)
                                        : NULL;
        g_auto(GuestHa) ha = { 0 };

        if (file != NULL && !guest_get_bool(guest_config_main(file->config), "onboot", false)
            && guest_ha_read(cluster->cfs, vmid, &ha, NULL) && !ha.managed) {
            start_on_plain_node(start, node, vmid, &tries);
        }
    }
}

/* Every node tries this, and one succeeds. */
static void
close_record(Start *start, const char *missing)
{
    JsonObject *record = start->cluster->record;
    const char *mode = q_json_string(record, "ha", NULL);
    bool arms = g_strcmp0(mode, "armed") == 0;
    g_autofree char *restore =
        mode != NULL ? g_strdup_printf("arm-ha\ndisarm-ha %s\n", mode) : NULL;

    json_object_set_string_member(record, "state", "done");
    if (shutdown_record_commit(start->cluster, record, arms ? "arm-ha\n" : restore, NULL)) {
        g_print("the cluster is up%s%s%s\n", *missing != '\0' ? " without " : "", missing,
                arms ? "; arming HA" : "");
        start_on_plain_nodes(start);
    }
}

static bool
was_armed_by_hand(const Start *start)
{
    g_autofree char *queued = cfs_read_or_empty(start->cluster->cfs, HA_COMMANDS_FILE, NULL, NULL);
    g_autoptr(HaStatus) ha = ha_status_read(start->cluster->cfs); /* after the queue */

    return json_object_has_member(start->cluster->record, "ha") && g_strcmp0(queued, "") == 0
           && ha->master_node != NULL && ha->disarm_mode == NULL;
}

/* HA is armed when it has to recover the next VM. hold_later_vms() keeps the order from then on. */
static bool
is_turn_of_ha(const Start *start, const GPtrArray *vms)
{
    return all_are_started(vms)
           || shutdown_order_starting_rank(vms) == shutdown_order_starting_rank(start->absent);
}

static void
advance_record(Start *start, const char *missing, const GPtrArray *vms)
{
    JsonObject *record = start->cluster->record;
    int64_t left_s = q_json_int(q_json_object(record, "request"), "wait", 0) - start->waited_s;
    bool waits = *missing != '\0' && !json_object_has_member(record, "waited");

    if (shutdown_record_is(start->cluster, "stopping")) {
        json_object_set_string_member(record, "state", "starting");
        shutdown_record_commit(start->cluster, record, NULL, NULL); /* the next tick retries */
    } else if ((!waits && is_turn_of_ha(start, vms))
               || (*missing != '\0' && was_armed_by_hand(start))) {
        close_record(start, missing);
    } else if (waits && left_s <= 0) {
        json_object_set_int_member(record, "waited", 1);
        if (shutdown_record_commit(start->cluster, record, NULL, NULL)) {
            g_print("no longer waiting for %s\n", missing);
        }
    } else if (waits && g_strcmp0(missing, start->missing) != 0) {
        g_print("waiting up to %d s for %s\n", (int)left_s, missing);
        g_free(start->missing);
        start->missing = g_strdup(missing);
    }
}

/* ------------------------------------------------------------------ the task */

static char *
prepend_list_id(const char *text, gpointer id, GError **error)
{
    return g_strdup_printf("%s\n%.*s", (const char *)id, USED_LISTS_MAX_BYTES, text);
}

static void
mark_list_used(const Start *start)
{
    const char *id = q_json_string(start->report.json, "list-id", "");
    g_autofree char *path = g_strdup_printf(USED_LISTS_PATH, start->cluster->node);
    g_autoptr(GError) error = NULL;

    if (*id != '\0'
        && !cfs_modify(start->cluster->cfs, path, prepend_list_id, (gpointer)id, &error)) {
        ops_warn(start->ops, "cannot record the completed startup; continuing: %s", error->message);
    }
}

/* A restored image of the system disk brings back a list whose VMs may have been stopped since.
 * Returns: whether the list was dropped */
static bool
drop_used_list(Start *start)
{
    const char *id = q_json_string(start->report.json, "list-id", "");
    g_autofree char *path = g_strdup_printf(USED_LISTS_PATH, start->cluster->node);
    g_autofree char *used = cfs_read(start->cluster->cfs, path, NULL, NULL, NULL);

    if (*id == '\0' || used == NULL || strstr(used, id) == NULL) {
        return false;
    }
    g_print("ignoring the stored list of VMs: this node has already completed that startup\n");
    g_ptr_array_set_size(start->report.vms, 0);
    json_object_remove_member(start->report.json, "list-id");
    return true;
}

/* A node that was lost early in the shutdown has no list of its own. */
static void
begin_report(Start *start)
{
    const ShutdownCluster *cluster = start->cluster;
    g_autoptr(GError) error = NULL;
    QRecordResult stored = q_record_read(Q_RECORD_SHUTDOWN, SHUTDOWN_VMS_FILE, NULL, &error);
    bool has_list = stored == Q_RECORD_FOUND && !drop_used_list(start);

    if (stored == Q_RECORD_DAMAGED || stored == Q_RECORD_NEWER) {
        g_print("WARN: using the cluster's list of VMs: %s\n", error->message);
    }
    if (!has_list && shutdown_record_is_open(cluster)
        && shutdown_has_rebooted(cluster, cluster->node)) {
        g_ptr_array_extend_and_steal(start->report.vms,
                                     shutdown_record_vms(cluster, cluster->node));
    }
    if (stored != Q_RECORD_MISSING) { /* otherwise guest_onboot() has not waited */
        shutdown_plan_add_onboot(cluster, start->report.vms);
    }
    for (guint i = 0; i < start->report.vms->len; i++) {
        guest_onboot_skip(cluster->cfs, shutdown_vm_id(start->report.vms->pdata[i]));
    }
    json_object_set_int_member(start->report.json, "began-ms", q_clock_boot_ms());
    shutdown_report_set_phase(&start->report, "starting");
}

static bool
initial_delay_has_passed(const Start *start)
{
    g_autofree char *path = g_strdup_printf("nodes/%s/config", start->cluster->node);
    g_autofree char *config = cfs_read(start->cluster->cfs, path, NULL, NULL, NULL);

    return start->waited_s
           >= node_config_number(config, NODE_CONFIG_ONBOOT_DELAY, NODE_CONFIG_ONBOOT_DELAY_MAX_S);
}

/* Returns: whether a VM of this node is still to come up */
static bool
start_due_vms(Start *start, int64_t turn)
{
    GPtrArray *vms = start->report.vms;
    bool may_start = initial_delay_has_passed(start);
    bool any = false;

    start->free_workers = MAX(datacenter_max_workers(start->cluster->cfs, WORKERS), 1);
    for (guint i = 0; i < vms->len; i++) {
        watch_vm(start, vms->pdata[i]);
    }
    for (guint i = 0; i < vms->len; i++) {
        JsonObject *vm = vms->pdata[i];

        if (may_start && start->free_workers > 0 && shutdown_vm_is(vm, "waiting")
            && shutdown_vm_rank(vm) <= turn) {
            begin_start(start, vm);
        }
        any = any || shutdown_vm_is_pending(vm);
    }
    return any;
}

/* Returns: whether a VM of a missing node is among them, which HA may still assign to this one */
static bool
hold_later_vms(Start *start, const GPtrArray *vms, int64_t turn)
{
    bool has_absent = false;

    if (turn != start->turn) {
        start->turn = turn;
        start->recovery_end_ms = q_clock_boot_ms() + START_LATE_MS;
    }
    g_array_set_size(start->held, 0);
    if (shutdown_record_is_open(start->cluster)
        && !json_object_has_member(start->cluster->record, "ha")) {
        return false; /* HA was not disarmed, so it does not wait for missing nodes */
    }
    for (guint i = 0; i < vms->len; i++) {
        uint32_t vmid = shutdown_vm_id(vms->pdata[i]);

        if (shutdown_vm_is(vms->pdata[i], "waiting") && shutdown_vm_rank(vms->pdata[i]) > turn) {
            g_array_append_val(start->held, vmid);
            has_absent = has_absent || shutdown_vm_find(start->absent, vmid) != NULL;
        }
    }
    return has_absent;
}

/* Returns: whether this node is done */
static bool
tick(Start *start)
{
    const ShutdownCluster *cluster = start->cluster;
    g_autoptr(GPtrArray) all = shutdown_vms_new();
    bool is_open = shutdown_record_is_open(cluster);

    if (!shutdown_phase_is(start->report.json, "starting")) {
        begin_report(start);
    }
    start->waited_s = (q_clock_boot_ms() - q_json_int(start->report.json, "began-ms", 0)) / 1000;
    for (guint i = 0; i < cluster->online->len; i++) {
        shutdown_vms_add(all, q_json_object(cluster->reports, cluster->online->pdata[i]));
    }
    if (!shutdown_phase_is(q_json_object(cluster->reports, cluster->node), "starting")) {
        hold_later_vms(start, start->report.vms, G_MININT64);
        return false; /* @all lacks this node's VMs until its report is published */
    }
    g_autofree char *missing = update_absent(start);
    for (guint i = 0; i < start->absent->len; i++) {
        g_ptr_array_add(all, json_object_ref(start->absent->pdata[i]));
    }
    bool holds_absent = hold_later_vms(start, all, shutdown_order_starting_rank(all));
    if (is_open) {
        advance_record(start, missing, all);
    }
    return !start_due_vms(start, start->turn) && !is_open && !holds_absent;
}

bool
shutdown_start_run(Ops *ops, GError **error)
{
    g_autoptr(QFileLock) lock = shutdown_task_lock(LOCK_WAIT_MS, error);
    g_autoptr(GPtrArray) absent = shutdown_vms_new();
    g_autoptr(GArray) held = g_array_new(FALSE, FALSE, sizeof(uint32_t));
    Start start = { .ops = ops, .absent = absent, .held = held };
    bool done = false;

    if (lock == NULL || !guest_startup_hold(held, error)) {
        return false;
    }
    shutdown_report_open(&start.report);
    for (; !done && !shutdown_is_requested(); g_usleep(2UL * SHUTDOWN_TICK_US)) {
        g_autoptr(ShutdownCluster) cluster = shutdown_cluster_read();

        if (!cluster->quorate || shutdown_in_progress(cluster) != NULL) {
            guest_startup_hold(held, NULL);
            continue;
        }
        g_autoptr(HaStatus) ha = ha_status_read(cluster->cfs);
        start.cluster = cluster;
        start.ha = ha;
        done = tick(&start);
        guest_startup_hold(held, NULL); /* without it, VMs start too early at worst */
        if (done) {
            mark_list_used(&start);
        }
        shutdown_report_set_phase(&start.report, done ? "done" : "starting");
        shutdown_report_publish(&start.report, cluster);
    }
    shutdown_report_close(&start.report);
    g_free(start.missing);
    unlink(SHUTDOWN_STARTING_FILE);
    if (done) {
        Q_BEST_EFFORT(q_record_remove(Q_RECORD_SHUTDOWN, SHUTDOWN_VMS_FILE, NULL));
    }
    return true;
}
