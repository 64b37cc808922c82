#include "ops/update/evacuate.h"
#include <string.h>
#include "guest/qemu/process.h"
#include "ha/core/model/env.h"
#include "ops/cluster/tree.h"
#include "ops/ha/files.h"
#include "ops/shutdown/local.h"
#include "ops/shutdown/plan.h"
#include "ops/update/plan.h"
#include "ops/update/replicas.h"
#include "ops/update/request.h"
#include "ops/update/vms.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/paths.h"
#include "sys/wait.h"

enum {
    HA_IDLE_MAX_MS = 120000, /* HA has work left, but migrates nothing */
    REPLAN_MS = 5000,        /* by then HA has begun to migrate a VM that has just started */
    SHUTDOWN_S = 180,        /* as when the host shuts down */
    ROUNDS_MAX = 5,          /* VMs may be started here while others leave */
    EARLIER_VM_MS = 120000,  /* for a VM of a lower start order, besides its `up` delay */
    TASK_POLL_MS = 1000,
    MEMORY_WAIT_MS = 25000, /* for two measurements of every node */
    MEMORY_POLL_MS = 5000,
};

static void G_GNUC_PRINTF(2, 3) report(const Evacuation *evacuation, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    g_autofree char *line = g_strdup_vprintf(format, arguments);
    va_end(arguments);
    evacuation->progress(line, evacuation->data);
}

static bool
is_cancelled(const Evacuation *evacuation)
{
    return evacuation->is_cancelled != NULL && evacuation->is_cancelled(evacuation->data);
}

static uint32_t
id_of(const char *vmid)
{
    return (uint32_t)g_ascii_strtoull(vmid, NULL, 10);
}

static QFileLock *
lock_evacuation(const Ops *ops, GError **error)
{
    QFileLock *lock = q_file_lock(Q_RUN_DIR "/evacuation.lock", 0, NULL);

    if (lock == NULL) {
        q_set_error(error, Q_ERROR_BUSY, "another task is moving the VMs of %s: wait for it",
                    ops->node);
    }
    return lock;
}

/* ------------------------------------------------------------------ the record */

static char *
record_path(const char *node)
{
    return g_strdup_printf("nodes/%s/evacuated.json", node);
}

bool
evacuation_is_recorded(CfsClient *cfs, const char *node)
{
    g_autofree char *path = record_path(node);
    bool there = false;

    return cluster_tree_has(cfs, path, &there, NULL) && there;
}

JsonObject *
evacuation_record(CfsClient *cfs, const char *node, GError **error)
{
    g_autofree char *path = record_path(node);
    g_autofree char *text = cfs_read_or_empty(cfs, path, NULL, error);
    JsonObject *record =
        text != NULL ? q_json_parse_object(*text != '\0' ? text : "{}", -1, error) : NULL;

    if (record == NULL) {
        q_prefix_error(error, "cannot read " Q_PVE_DIR "/%s: ", path);
    }
    return record;
}

GArray *
evacuation_stopped_vms(Ops *ops, GError **error)
{
    g_autoptr(JsonObject) record = evacuation_record(ops->cfs, ops->node, error);
    g_autoptr(GList) vmids = record != NULL ? json_object_get_members(record) : NULL;
    GArray *stopped = record != NULL ? g_array_new(FALSE, FALSE, sizeof(uint32_t)) : NULL;

    for (const GList *vmid = vmids; vmid != NULL; vmid = vmid->next) {
        if (*q_json_string(record, vmid->data, "") == '\0') {
            uint32_t id = id_of(vmid->data);

            g_array_append_val(stopped, id);
        }
    }
    return stopped;
}

/* @target: NULL removes the VM */
static bool
record_set(Ops *ops, const char *vmid, const char *target, GError **error)
{
    g_autofree char *path = record_path(ops->node);
    g_autoptr(JsonObject) record = evacuation_record(ops->cfs, ops->node, error);

    if (record == NULL) {
        return false;
    }
    json_object_remove_member(record, vmid);
    q_json_set_optional(record, vmid, target);
    g_autofree char *text = q_json_object_text(record, Q_JSON_COMPACT);
    CfsTxn *txn = cfs_txn_new();
    if (json_object_get_size(record) > 0) {
        cfs_txn_write(txn, path, text);
    } else {
        cfs_txn_remove(txn, path);
    }
    return cfs_txn_commit(ops->cfs, txn, NULL, error);
}

/* ------------------------------------------------------------------ waiting for tasks */

/* Returns: (transfer full): in words; "" if a reboot would interrupt nothing */
static char *
awaited_work(Ops *ops, JsonObject *transfers, GError **error)
{
    g_autofree char *upid = update_awaited_task(ops, error);

    if (upid == NULL) {
        return NULL;
    }
    return *upid != '\0' ? g_strconcat("task ", upid, NULL)
                         : update_awaited_transfer(ops, transfers, error);
}

/* These two have no time limit, since a backup may take a day. A cancellation ends them. */
static bool
await_tasks(Ops *ops, const Evacuation *evacuation, GError **error)
{
    g_autoptr(JsonObject) transfers = json_object_new();
    g_autofree char *reported = NULL;
    QWait wait = q_wait_begin(Q_WAIT_FOREVER, TASK_POLL_MS);

    while (evacuation->awaits_all_tasks && !is_cancelled(evacuation)) {
        g_autofree char *work = awaited_work(ops, transfers, error);

        if (work == NULL || *work == '\0') {
            return work != NULL;
        }
        if (g_strcmp0(work, reported) != 0) {
            report(evacuation, "waiting for %s", work);
            g_free(reported);
            reported = g_steal_pointer(&work);
        }
        if (!q_wait_pause(&wait, error)) {
            return false;
        }
    }
    return true;
}

/* Returns: false if it was cancelled while the VM is locked */
static bool
await_unlock(Ops *ops, const Evacuation *evacuation, uint32_t vmid)
{
    QWait wait = q_wait_begin(Q_WAIT_FOREVER, TASK_POLL_MS);

    for (bool is_first = true; update_vm_is_busy(ops, vmid); is_first = false) {
        if (is_cancelled(evacuation)) {
            return false;
        }
        if (is_first) {
            report(evacuation, "waiting for the task that has locked VM %u", vmid);
        }
        if (!q_wait_pause(&wait, NULL)) {
            return false;
        }
    }
    return true;
}

/* ------------------------------------------------------------------ single steps */

static bool
migrate(Ops *ops, const Evacuation *evacuation, const char *vmid, const char *source,
        const char *target, GError **error)
{
    JsonObject *parameters = q_json_with_string("target", target);

    report(evacuation, "migrating VM %s from %s to %s", vmid, source, target);
    json_object_set_int_member(parameters, "online", 1);
    json_object_set_int_member(parameters, "with-local-disks", 1);
    return update_post(ops, source, parameters, error, "/nodes/%s/qemu/%s/migrate", source, vmid)
           || q_prefix_error(error, "cannot migrate VM %s to %s: ", vmid, target);
}

static bool
shut_down(Ops *ops, const Evacuation *evacuation, const char *vmid, const char *reason,
          GError **error)
{
    JsonObject *parameters =
        q_json_with_int("timeout", update_vm_startup_s(ops, id_of(vmid), "down", SHUTDOWN_S));

    json_object_set_int_member(parameters, "forceStop", 1);
    report(evacuation, "shutting down VM %s, which cannot migrate (%s)", vmid, reason);
    return update_post(ops, ops->node, parameters, error, "/nodes/%s/qemu/%s/status/shutdown",
                       ops->node, vmid)
           || q_prefix_error(error, "cannot shut down VM %s: ", vmid);
}

static bool
set_maintenance(Ops *ops, bool enable, GError **error)
{
    g_autofree char *line =
        g_strdup_printf("%s-node-maintenance %s", enable ? "enable" : "disable", ops->node);

    return ha_queue_command(ops->cfs, line, error);
}

/* ------------------------------------------------------------------ waiting for HA */

/* Of the resources that HA has yet to move. */
typedef struct {
    bool is_moving;        /* one of them migrates now */
    const HaService *last; /* (nullable): one of them; one whose move failed if there is any */
    uint32_t busy;         /* one that a task has locked, if none migrates; else 0 */
} HaProgress;

static bool
has_failed(const HaService *service)
{
    return service != NULL && service->own_move != NULL && service->own_move->why != NULL;
}

static HaProgress
ha_progress(Ops *ops, const HaStatus *status, bool leaving)
{
    g_autoptr(GPtrArray) remaining = g_ptr_array_new();
    const char *node = ops->node;
    HaProgress progress = { 0 };
    GHashTableIter iter;
    gpointer value;

    g_hash_table_iter_init(&iter, status->services);
    while (g_hash_table_iter_next(&iter, NULL, &value)) {
        const HaService *service = value;
        bool moves = service->state == HA_STATE_MIGRATE || service->state == HA_STATE_RELOCATE;
        bool is_down = service->state == HA_STATE_STOPPED || service->state == HA_STATE_ERROR;
        bool remains =
            leaving ? g_strcmp0(service->node, node) == 0
                    : g_strcmp0(moves ? service->target : service->maintenance_node, node) == 0;

        if (remains && !is_down) {
            progress.is_moving = progress.is_moving || moves;
            progress.last = has_failed(progress.last) ? progress.last : service;
            g_ptr_array_add(remaining, service->sid);
        }
    }
    for (guint i = 0; !progress.is_moving && progress.busy == 0 && i < remaining->len; i++) {
        uint32_t vmid = ha_sid_vmid(remaining->pdata[i]);

        progress.busy = update_vm_is_busy(ops, vmid) ? vmid : 0;
    }
    return progress;
}

/* A plan omits the VMs that were still starting. */
static bool
has_started_since(JsonArray *plan, const HaService *service)
{
    uint32_t vmid = ha_sid_vmid(service->sid);

    for (guint i = 0; i < json_array_get_length(plan); i++) {
        if (q_json_int(json_array_get_object_element(plan, i), "vmid", 0) == vmid) {
            return false;
        }
    }
    return guest_running(vmid);
}

/* Until the master has taken the request, and has moved its resources away or back. */
static bool
await_ha(Ops *ops, const Evacuation *evacuation, JsonArray *plan, GError **error)
{
    bool leaving = plan != NULL;
    int64_t active_ms = q_clock_mono_ms();
    int64_t excused_until_ms = 0; /* HA has yet to retry a migration that a lock has prevented */
    QWait wait = q_wait_begin(Q_WAIT_FOREVER, UPDATE_POLL_MS); /* only the idle time is limited */

    do {
        g_autoptr(HaStatus) status = ha_status_read(ops->cfs);
        HaProgress progress = ha_progress(ops, status, leaving);
        bool is_taken = g_hash_table_contains(status->requests, ops->node) == leaving;

        if ((is_taken && progress.last == NULL) || (leaving && is_cancelled(evacuation))) {
            return true;
        }
        if (!shutdown_check_not_requested(error)) {
            return false;
        }
        if (progress.is_moving) {
            active_ms = q_clock_mono_ms();
        } else if (progress.busy != 0) {
            if (!await_unlock(ops, evacuation, progress.busy)) {
                return true;
            }
            active_ms = q_clock_mono_ms();
            excused_until_ms = active_ms + HA_IDLE_MAX_MS + UPDATE_POLL_MS;
        } else if (is_taken && has_failed(progress.last) && q_clock_mono_ms() > excused_until_ms) {
            return q_set_error(error, Q_ERROR_IO, "HA cannot migrate %s: %s", progress.last->sid,
                               progress.last->own_move->why);
        } else if (leaving && is_taken && q_clock_mono_ms() - active_ms > REPLAN_MS
                   && has_started_since(plan, progress.last)) {
            return true; /* for the next plan */
        } else if (q_clock_mono_ms() - active_ms < HA_IDLE_MAX_MS) {
            continue;
        } else if (!is_taken) {
            return q_set_error(
                error, Q_ERROR_TIMEOUT,
                "HA has not changed the maintenance mode of %s: see ha-manager status", ops->node);
        } else if (leaving) {
            return q_set_error(error, Q_ERROR_TIMEOUT,
                               "HA does not migrate %s: see ha-manager explain %s",
                               progress.last->sid, progress.last->sid);
        } else {
            report(evacuation, "HA has not returned %s: see ha-manager explain %s",
                   progress.last->sid, progress.last->sid);
            return true;
        }
    } while (q_wait_pause(&wait, error));
    return false;
}

/* ------------------------------------------------------------------ leaving */

static bool
carry_out(Ops *ops, const Evacuation *evacuation, JsonObject *vm, GError **error)
{
    g_autofree char *vmid = g_strdup_printf("%u", (uint32_t)q_json_int(vm, "vmid", 0));
    const char *target = q_json_string(vm, "target", NULL);

    /* A task may have begun since the plan was made. */
    if ((target == NULL || !q_json_bool(vm, "ha", false))
        && !await_unlock(ops, evacuation, id_of(vmid))) {
        return true;
    }
    if (target == NULL) {
        return record_set(ops, vmid, "", error)
               && shut_down(ops, evacuation, vmid, q_json_string(vm, "reason", ""), error);
    }
    if (q_json_bool(vm, "ha", false)) {
        report(evacuation, "HA migrates VM %s from %s to %s", vmid, ops->node, target);
        return true;
    }
    return record_set(ops, vmid, target, error)
           && migrate(ops, evacuation, vmid, ops->node, target, error);
}

/* Returns: a VM of @plan that a task has locked, or 0 */
static uint32_t
find_busy(JsonArray *plan)
{
    for (guint i = 0; i < json_array_get_length(plan); i++) {
        JsonObject *vm = json_array_get_object_element(plan, i);

        if (!json_object_has_member(vm, "target") && !json_object_has_member(vm, "reason")) {
            return (uint32_t)q_json_int(vm, "vmid", 0);
        }
    }
    return 0;
}

static bool
lacks_memory(JsonArray *plan)
{
    for (guint i = 0; i < json_array_get_length(plan); i++) {
        if (q_json_bool(json_array_get_object_element(plan, i), "lacks-memory", false)) {
            return true;
        }
    }
    return false;
}

/* A locked VM also holds back those that a rule keeps with it, so such a plan is not used. Neither
 * is one that may rest on measurements from before the previous node's VMs returned.
 * Returns: (transfer full): empty after a cancellation */
static JsonArray *
plan_when_idle(Ops *ops, const Evacuation *evacuation, GError **error)
{
    int waited_ms = 0;

    while (await_tasks(ops, evacuation, error)) {
        g_autoptr(JsonArray) plan =
            is_cancelled(evacuation) ? json_array_new() : evacuation_plan(ops, ops->node, error);

        if (plan != NULL && find_busy(plan) != 0) {
            await_unlock(ops, evacuation, find_busy(plan));
        } else if (plan != NULL && lacks_memory(plan) && waited_ms < MEMORY_WAIT_MS) {
            if (waited_ms == 0) {
                report(evacuation, "waiting for a new measurement of the free memory");
            }
            g_usleep(MEMORY_POLL_MS * G_TIME_SPAN_MILLISECOND);
            waited_ms += MEMORY_POLL_MS;
        } else {
            return g_steal_pointer(&plan);
        }
    }
    return NULL;
}

bool
evacuate(Ops *ops, const Evacuation *evacuation, GError **error)
{
    g_autoptr(QFileLock) lock = lock_evacuation(ops, error);

    for (int round = 0; lock != NULL && round < ROUNDS_MAX; round++) {
        g_autoptr(JsonArray) plan = plan_when_idle(ops, evacuation, error);

        if (plan == NULL
            || !evacuation_check_plan(plan, ops->node, evacuation->allow_shutdown, error)) {
            return false;
        }
        if ((round > 0 && json_array_get_length(plan) == 0) || is_cancelled(evacuation)) {
            return true;
        }
        if (!set_maintenance(ops, true, error)) {
            return false;
        }
        for (guint i = 0; i < json_array_get_length(plan) && !is_cancelled(evacuation); i++) {
            if (!carry_out(ops, evacuation, json_array_get_object_element(plan, i), error)) {
                return false;
            }
        }
        if (!await_ha(ops, evacuation, plan, error)) {
            return false;
        }
        if (is_cancelled(evacuation)) {
            return true;
        }
    }
    return lock != NULL
           && q_set_error(error, Q_ERROR_BUSY, "VMs keep being started on %s", ops->node);
}

/* ------------------------------------------------------------------ returning */

static bool
migrate_back(Ops *ops, const Evacuation *evacuation, const char *vmid, const char *node,
             GError **error)
{
    g_autoptr(GError) why = NULL;

    if (migrate(ops, evacuation, vmid, node, ops->node, &why)) {
        return true;
    }
    if (evacuation->may_leave_migrated) {
        report(evacuation, "VM %s stays on %s: %s", vmid, node, why->message);
        return true;
    }
    return evacuation->how_to_leave == NULL
               ? q_propagate_error(error, &why)
               : q_wrap_error(error, why, why->code, "%s. To leave it on %s, %s", why->message,
                              node, evacuation->how_to_leave);
}

static bool
bring_back(Ops *ops, const Evacuation *evacuation, const char *vmid, const char *target,
           GError **error)
{
    g_autoptr(JsonArray) resources = update_get_rows(ops, ops->node, error, "/cluster/resources");
    g_autofree char *id = g_strconcat("qemu/", vmid, NULL);
    JsonObject *vm = update_find_row(resources, "id", id);

    if (vm == NULL) {
        return resources != NULL; /* destroyed meanwhile */
    }
    const char *node = q_json_string(vm, "node", "");
    if (*target != '\0') {
        return strcmp(node, target) != 0 || migrate_back(ops, evacuation, vmid, node, error);
    }
    g_autoptr(JsonNode) status =
        update_get(ops, node, NULL, error, "/nodes/%s/qemu/%s/status/current", node, vmid);
    if (status == NULL
        || strcmp(q_json_string(json_node_get_object(status), "status", ""), "stopped") != 0) {
        return status != NULL;
    }
    report(evacuation, "starting VM %s on %s", vmid, node);
    return update_post(ops, node, q_json_with_int("automatic", 1), error,
                       "/nodes/%s/qemu/%s/status/start", node, vmid)
           || q_prefix_error(error, "cannot start VM %s: ", vmid);
}

/* Removes the VM from @record, and after a success from the stored one. A failure must not keep the
 * other VMs away, so it is only added to @failure. */
static bool
return_vm(Ops *ops, const Evacuation *evacuation, JsonObject *record, uint32_t id, GError **failure)
{
    g_autofree char *vmid = g_strdup_printf("%u", id);
    g_autofree char *target = g_strdup(q_json_string(record, vmid, ""));
    g_autoptr(GError) why = NULL;

    json_object_remove_member(record, vmid);
    await_unlock(ops, evacuation, id);
    if (shutdown_check_not_requested(&why) && bring_back(ops, evacuation, vmid, target, &why)
        && record_set(ops, vmid, NULL, &why)) {
        return true;
    }
    if (*failure == NULL) {
        return q_propagate_error(failure, &why);
    }
    if (!shutdown_is_requested()) {
        report(evacuation, "%s", why->message);
    }
    return false;
}

/* A VM that does not come up must not keep the later ones down. */
static void
await_up(Ops *ops, const Evacuation *evacuation, const ShutdownVm *vm, int64_t since_ms)
{
    QWait wait = q_wait_begin(Q_WAIT_FOREVER, TASK_POLL_MS); /* a cancellation moves the limit */

    report(evacuation, "waiting until VM %u is up", vm->vmid);
    while (!shutdown_is_requested()) {
        g_autoptr(GError) why = NULL;
        int64_t delay_ms = is_cancelled(evacuation) ? 0 : vm->up_s * 1000;

        if (update_vm_check_up(ops, vm->vmid, &why)) {
            return;
        }
        if (q_clock_mono_ms() - since_ms > EARLIER_VM_MS + delay_ms || !q_wait_pause(&wait, NULL)) {
            report(evacuation, "later VMs no longer wait: %s", why->message);
            return;
        }
    }
}

static void
start_in_order(Ops *ops, const Evacuation *evacuation, const GArray *vmids, JsonObject *record,
               GError **failure)
{
    g_autoptr(GPtrArray) vms = shutdown_plan_order(ops->cfs, vmids);
    g_autoptr(GPtrArray) started = g_ptr_array_new();

    for (guint i = vms->len, awaited = 0; i-- > 0;) {
        ShutdownVm *vm = vms->pdata[i];
        int64_t since_ms = q_clock_mono_ms();

        while (awaited < started->len
               && ((const ShutdownVm *)started->pdata[awaited])->rank < vm->rank) {
            await_up(ops, evacuation, started->pdata[awaited++], since_ms);
        }
        if (return_vm(ops, evacuation, record, vm->vmid, failure)) {
            g_ptr_array_add(started, vm);
        }
    }
}

bool
evacuation_return(Ops *ops, const Evacuation *evacuation, GError **error)
{
    g_autoptr(QFileLock) lock = lock_evacuation(ops, error);
    g_autoptr(JsonObject) record = lock != NULL && ops_cfs(ops, error) != NULL
                                       ? evacuation_record(ops->cfs, ops->node, error)
                                       : NULL;
    g_autoptr(GArray) stopped = record != NULL ? evacuation_stopped_vms(ops, error) : NULL;
    g_autoptr(GError) failure = NULL;

    if (stopped == NULL || !set_maintenance(ops, false, error)) {
        return false;
    }
    await_ha(ops, evacuation, NULL, &failure);
    start_in_order(ops, evacuation, stopped, record, &failure);
    g_autoptr(GList) vmids = json_object_get_members(record);
    for (const GList *vmid = vmids; vmid != NULL; vmid = vmid->next) {
        return_vm(ops, evacuation, record, id_of(vmid->data), &failure);
    }
    return failure == NULL || q_propagate_error(error, &failure);
}
