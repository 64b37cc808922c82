#include <string.h>
#include <unistd.h>
#include "backup/cancel.h"
#include "cfs/client/datacenter.h"
#include "guest/core/node_config.h"
#include "guest/node/onboot.h"
#include "ops/ha/files.h"
#include "ops/shutdown/core/start.h"
#include "ops/shutdown/local.h"
#include "ops/shutdown/plan.h"
#include "ops/shutdown/tasks.h"
#include "ops/vm/config.h"
#include "sys/clock.h"
#include "sys/record.h"
#include "sys/wait.h"
#include "task/task.h"

#define USED_LISTS_PATH "nodes/%s/cluster-startups" /* one list ID per line, newest first */

enum {
    WORKERS = 4,
    PLAIN_TRIES = 30, /* until the API of a plain node responds */
    PLAIN_RETRY_MS = 1000,
    ROUND_MS = 2 * SHUTDOWN_TICK_MS,
    LOCK_WAIT_MS = 1000,
    USED_LISTS_MAX_BYTES = 16 * 1024, /* about 400 startups */
};

/* Carries out the actions of core/start.h. */
typedef struct {
    Ops *ops;
    ShutdownReporter reporter;
    ShutdownStart core;
    bool has_hold; /* this task has ended a round; until then, its predecessor's hold applies */
} Start;

/* One round, and what its facts point to. */
typedef struct {
    Start *start;
    const ShutdownCluster *cluster;
    CfsClient *cfs;
    const char *node;
    ShutdownReport *report;
    HaStatus *ha;
    ShutdownStartFacts facts;
    GArray *observed;
    char *task;
    GError *failure;
    int plain_tries;
} Round;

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

static const HaService *
service_of(const Round *round, uint32_t vmid)
{
    g_autofree char *sid = g_strdup_printf("vm:%u", vmid);

    return ha_status_service(round->ha, sid);
}

static ShutdownVmConfig
inspect(const Round *round, uint32_t vmid)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(GuestFile) file = guest_file_read(round->cfs, NULL, vmid, &error);
    const HaService *service = service_of(round, vmid);
    g_auto(GuestHa) ha = { 0 };
    bool is_managed = guest_ha_read(round->cfs, vmid, &ha, NULL) && ha.managed;

    return (ShutdownVmConfig){
        .is_gone = file == NULL && g_error_matches(error, Q_ERROR, Q_ERROR_NOT_FOUND),
        .is_managed = is_managed,
        .is_requested = is_managed && g_str_equal(ha.state, "started"),
        .ha_is_armed =
            round->ha->disarm_mode == NULL || g_str_equal(round->ha->disarm_state, "deferred"),
        .is_in_recovery =
            service != NULL
            && (service->state == HA_STATE_FENCE || service->state == HA_STATE_RECOVERY),
        .ha_can_start_it = service != NULL && service->state != HA_STATE_ERROR,
    };
}

static void
launch(Round *round, uint32_t vmid, int64_t waited_s)
{
    g_autofree char *id = g_strdup_printf("%u", vmid);
    g_autoptr(JsonObject) arguments = q_json_with_string("vmid", id);
    TaskSpec spec = { "qmstart", id, "root@pam", SHUTDOWN_START_VM_METHOD, arguments };

    g_clear_pointer(&round->task, g_free);
    g_clear_error(&round->failure);
    if (guest_storage_is_ready(round->cfs, vmid, waited_s)) {
        round->task = task_start(&spec, &round->failure);
    }
    round->facts.task = round->task;
    round->facts.failure = round->failure != NULL ? round->failure->message : NULL;
}

static bool
probe_has_succeeded(const Round *round, const char *node, uint32_t vmid)
{
    g_autofree char *path = g_strdup_printf("nodes/%s/lrm_status", node);
    g_autofree char *text = cfs_read(round->cfs, path, NULL, NULL, NULL);
    g_autoptr(HaLrmStatus) lrm = text != NULL ? ha_lrm_status_parse(text, NULL) : NULL;
    g_autofree char *sid = g_strdup_printf("vm:%u", vmid);

    return lrm != NULL && lrm->ready != NULL && g_hash_table_contains(lrm->ready, sid);
}

static ShutdownObserved
observe_vm(const Round *round, const ShutdownVm *vm)
{
    g_autoptr(Upid) task = vm->task != NULL ? upid_parse(vm->task, NULL) : NULL;
    /* The task comes first: it ends after the VM has started. */
    ShutdownObserved observed = { .task_is_running = task != NULL && task_running(task) };

    observed.is_running = guest_running(vm->vmid);
    if (observed.task_is_running || vm->state != SHUTDOWN_VM_STARTING) {
        return observed;
    }
    if (task != NULL && !observed.is_running) {
        observed.task_status = task_status(task);
    }
    observed.probe_has_succeeded = vm->has_probe && vm->up_ms == SHUTDOWN_UNSET
                                   && probe_has_succeeded(round, round->node, vm->vmid);
    return observed;
}

static void
observed_clear(gpointer observed)
{
    g_free(((ShutdownObserved *)observed)->task_status);
}

static void
observe(Round *round)
{
    const GPtrArray *vms = round->report->vms;

    round->observed = g_array_new(FALSE, FALSE, sizeof(ShutdownObserved));
    g_array_set_clear_func(round->observed, observed_clear);
    for (guint i = 0; i < vms->len; i++) {
        ShutdownObserved observed = shutdown_vm_is_pending(vms->pdata[i])
                                        ? observe_vm(round, vms->pdata[i])
                                        : (ShutdownObserved){ 0 };

        g_array_append_val(round->observed, observed);
    }
    round->facts.observed = &g_array_index(round->observed, ShutdownObserved, 0);
}

/* Such a node starts only its HA VMs and those with `onboot` by itself. */
static void
start_on_plain_node(Round *round, const ShutdownVm *vm)
{
    Ops *ops = round->start->ops;
    g_autoptr(GuestFile) file = guest_file_read(round->cfs, vm->node, vm->vmid, NULL);
    g_autofree char *path = g_strdup_printf("/nodes/%s/qemu/%u/status/start", vm->node, vm->vmid);
    g_autoptr(JsonObject) parameters = json_object_new();
    g_auto(GuestHa) ha = { 0 };
    QWait wait = q_wait_begin(Q_WAIT_FOREVER, PLAIN_RETRY_MS); /* the tries are limited */

    if (file == NULL || guest_get_bool(guest_config_main(file->config), "onboot", false)
        || !guest_ha_read(round->cfs, vm->vmid, &ha, NULL) || ha.managed) {
        return;
    }
    while (!shutdown_is_requested()) {
        g_autoptr(GError) error = NULL;
        g_autoptr(JsonNode) upid =
            ops->host->call_node(ops->data, vm->node, "POST", path, parameters, &error);

        if (upid != NULL || ++round->plain_tries >= PLAIN_TRIES || !q_wait_pause(&wait, NULL)) {
            g_print("VM %u: requested its start on %s: %s\n", vm->vmid, vm->node,
                    upid != NULL ? "OK" : error->message);
            return;
        }
    }
}

/* ------------------------------------------------------------------ the list of VMs */

static char *
prepend_list_id(const char *text, gpointer id, GError **error)
{
    return g_strdup_printf("%s\n%.*s", (const char *)id, USED_LISTS_MAX_BYTES, text);
}

static void
mark_list_used(const Round *round)
{
    char *id = round->report->list_id;
    g_autofree char *path = g_strdup_printf(USED_LISTS_PATH, round->node);
    g_autoptr(GError) error = NULL;

    if (*id != '\0' && !cfs_modify(round->cfs, path, prepend_list_id, id, &error)) {
        ops_warn(round->start->ops, "cannot record the completed startup; continuing: %s",
                 error->message);
    }
}

static ShutdownList
read_list(const Round *round)
{
    const char *id = round->report->list_id;
    g_autoptr(GError) error = NULL;
    QRecordResult stored = q_record_read(Q_RECORD_SHUTDOWN, SHUTDOWN_VMS_FILE, NULL, &error);

    if (stored == Q_RECORD_DAMAGED || stored == Q_RECORD_NEWER) {
        g_print("WARN: using the cluster's list of VMs: %s\n", error->message);
    }
    if (stored != Q_RECORD_FOUND) {
        return stored == Q_RECORD_MISSING ? SHUTDOWN_LIST_MISSING : SHUTDOWN_LIST_UNREADABLE;
    }
    g_autofree char *path = g_strdup_printf(USED_LISTS_PATH, round->node);
    g_autofree char *used = cfs_read(round->cfs, path, NULL, NULL, NULL);
    return *id != '\0' && used != NULL && strstr(used, id) != NULL ? SHUTDOWN_LIST_USED
                                                                   : SHUTDOWN_LIST_FOUND;
}

/* ------------------------------------------------------------------ the facts of a round */

static void
gather_resources(Round *round)
{
    const GPtrArray *absent = round->start->core.absent;
    const ShutdownView *view = round->cluster->view;
    g_autoptr(GList) services = g_hash_table_get_values(round->ha->services);

    for (const GList *item = services; item != NULL; item = item->next) {
        const HaService *service = item->data;

        if (g_str_has_prefix(service->sid, "vm:") && service->state != HA_STATE_STOPPED
            && service->state != HA_STATE_ERROR) {
            g_hash_table_add(round->facts.resources, GUINT_TO_POINTER(ha_sid_vmid(service->sid)));
        }
        if (service->node != NULL) {
            g_hash_table_add(round->facts.ha_nodes, service->node);
        }
    }
    for (guint i = 0; !shutdown_record_is_open(view->record) && i < absent->len; i++) {
        const ShutdownVm *vm = absent->pdata[i];
        const HaService *service = service_of(round, vm->vmid);

        if (service != NULL && vm->up_ms == SHUTDOWN_UNSET && service->running
            && shutdown_is_online(view, service->node)
            && (!vm->has_probe || probe_has_succeeded(round, service->node, vm->vmid))) {
            g_hash_table_add(round->facts.recovered, GUINT_TO_POINTER(vm->vmid));
        }
    }
}

static bool
was_armed_by_hand(const Round *round)
{
    g_autofree char *queued = cfs_read_or_empty(round->cfs, HA_COMMANDS_FILE, NULL, NULL);
    g_autoptr(HaStatus) ha = ha_status_read(round->cfs); /* after the queue */

    return g_strcmp0(queued, "") == 0 && ha->master_node != NULL && ha->disarm_mode == NULL;
}

static void
gather_missing_nodes(Round *round)
{
    const ShutdownView *view = round->cluster->view;
    bool any = false;

    for (guint i = 0; shutdown_record_is_open(view->record) && i < view->record->nodes->len; i++) {
        const ShutdownNode *node = view->record->nodes->pdata[i];

        if (!shutdown_start_is_back(view, node->name)) {
            any = true;
            if (cfs_node_is_removed(round->cfs, node->name)) {
                g_hash_table_add(round->facts.removed, node->name);
            }
        }
    }
    round->facts.was_armed_by_hand = any && view->record->ha != NULL && was_armed_by_hand(round);
}

static void
round_begin(Round *round, Start *start, const ShutdownCluster *cluster)
{
    g_autofree char *path = g_strdup_printf("nodes/%s/config", cluster->view->node);
    g_autofree char *config = cfs_read(cluster->cfs, path, NULL, NULL, NULL);

    *round = (Round){ start,
                      cluster,
                      cluster->cfs,
                      cluster->view->node,
                      start->reporter.report,
                      ha_status_read(cluster->cfs) };
    round->facts = (ShutdownStartFacts){
        .view = cluster->view,
        .resources = g_hash_table_new(NULL, NULL),
        .recovered = g_hash_table_new(NULL, NULL),
        .ha_nodes = g_hash_table_new(g_str_hash, g_str_equal),
        .removed = g_hash_table_new(g_str_hash, g_str_equal),
        .initial_delay_s =
            node_config_number(config, NODE_CONFIG_ONBOOT_DELAY, NODE_CONFIG_ONBOOT_DELAY_MAX_S),
        .workers = datacenter_max_workers(cluster->cfs, WORKERS),
    };
    gather_resources(round);
    gather_missing_nodes(round);
}

static void
round_clear(Round *round)
{
    g_hash_table_unref(round->facts.resources);
    g_hash_table_unref(round->facts.recovered);
    g_hash_table_unref(round->facts.ha_nodes);
    g_hash_table_unref(round->facts.removed);
    g_clear_pointer(&round->observed, g_array_unref);
    g_free(round->task);
    g_clear_error(&round->failure);
    ha_status_free(round->ha);
}

/* ------------------------------------------------------------------ the task */

static void
carry_out(Round *round, const ShutdownStartAction *action)
{
    const GPtrArray *vms = round->report->vms;

    switch (action->kind) {
    case SHUTDOWN_START_READ_LIST:
        round->facts.list = read_list(round);
        break;
    case SHUTDOWN_START_ADD_ONBOOT:
        shutdown_plan_add_onboot(round->cluster, round->report->vms);
        break;
    case SHUTDOWN_START_SKIP_ONBOOT:
        for (guint i = 0; i < vms->len; i++) {
            guest_onboot_skip(round->cfs, ((const ShutdownVm *)vms->pdata[i])->vmid);
        }
        break;
    case SHUTDOWN_START_COMMIT:
        round->facts.has_succeeded =
            shutdown_record_commit(round->cluster, action->record, action->ha_commands, NULL);
        break;
    case SHUTDOWN_START_ON_PLAIN_NODE:
        start_on_plain_node(round, action->vm);
        break;
    case SHUTDOWN_START_OBSERVE:
        observe(round);
        break;
    case SHUTDOWN_START_INSPECT:
        round->facts.config = inspect(round, action->vm->vmid);
        break;
    case SHUTDOWN_START_LAUNCH:
        launch(round, action->vm->vmid, action->waited_s);
        break;
    case SHUTDOWN_START_END_ROUND:
        /* Without the hold, VMs start too early at worst. */
        guest_startup_hold(round->start->core.held, NULL);
        round->start->has_hold = true;
        if (round->report->phase == SHUTDOWN_DONE) {
            mark_list_used(round);
        }
        shutdown_reporter_publish(&round->start->reporter, round->cluster);
        break;
    }
}

static void
print_messages(Start *start)
{
    GPtrArray *lines = start->core.lines, *warnings = start->core.warnings;

    for (guint i = 0; i < lines->len; i++) {
        g_print("%s\n", (const char *)lines->pdata[i]);
    }
    for (guint i = 0; i < warnings->len; i++) {
        ops_warn(start->ops, "%s", (const char *)warnings->pdata[i]);
    }
    g_ptr_array_set_size(lines, 0);
    g_ptr_array_set_size(warnings, 0);
}

/* Returns: whether this node is done */
static bool
run_round(Start *start)
{
    g_autoptr(ShutdownCluster) cluster = shutdown_cluster_read();
    ShutdownStartAction action;
    Round round;

    if (!shutdown_allows_startup(cluster->view)) {
        if (start->has_hold) {
            guest_startup_hold(start->core.held, NULL);
        }
        return false;
    }
    round_begin(&round, start, cluster);
    do {
        round.facts.now_ms = q_clock_boot_ms();
        action = shutdown_start_step(&start->core, &round.facts);
        print_messages(start);
        carry_out(&round, &action);
    } while (action.kind != SHUTDOWN_START_END_ROUND);
    round_clear(&round);
    return start->reporter.report->phase == SHUTDOWN_DONE;
}

bool
shutdown_start_run(Ops *ops, GError **error)
{
    g_autoptr(QFileLock) lock = shutdown_task_lock(LOCK_WAIT_MS, error);
    QWait wait = q_wait_begin(Q_WAIT_FOREVER, ROUND_MS);
    Start start = { .ops = ops };
    bool done = false;

    if (lock == NULL) {
        return false;
    }
    shutdown_reporter_open(&start.reporter);
    start.core = shutdown_start_begin(start.reporter.report);
    do {
        done = !shutdown_is_requested() && run_round(&start);
    } while (!done && !shutdown_is_requested() && q_wait_pause(&wait, NULL));
    shutdown_start_clear(&start.core);
    shutdown_reporter_close(&start.reporter);
    if (done) {
        Q_BEST_EFFORT(q_record_remove(Q_RECORD_SHUTDOWN, SHUTDOWN_VMS_FILE, NULL));
    }
    unlink(SHUTDOWN_STARTING_FILE); /* last: a list without a hold makes the LRM wait */
    return true;
}
