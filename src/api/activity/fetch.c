#include "api/activity/fetch.h"
#include "activity/absence.h"
#include "api/call.h"
#include "api/hidden_vms.h"
#include "api/revisions/methods.h"
#include "api/tasks.h"
#include "backup/ages.h"
#include "cfs/client/queries.h"
#include "ha/core/insight/what_if.h"
#include "ha/crm_socket.h"
#include "ops/ha/files.h"
#include "storage/restic/core/name.h"
#include "storage/restic/state.h"
#include "storage/restic/store.h"
#include "sys/clock.h"
#include "task/list.h"

constexpr int64_t WAIT_MS = 5000;
constexpr int64_t CANCEL_MS = 200; /* so that no thread is in TLS code when a command exits */
constexpr int64_t DECISIONS_MAX = 1000;

/* It runs in a thread that the call may abandon, so it borrows nothing from the call. */
typedef struct {
    ApiSession session;
    char *own_node, *node;
    bool is_tasks;
    GCancellable *cancel;
    GAsyncQueue *done;
    JsonNode *response;
    GError *error;
} Request;

static void
request_clear(gpointer data)
{
    Request *request = data;

    g_free(request->own_node);
    g_free(request->node);
    g_object_unref(request->cancel);
    g_async_queue_unref(request->done);
    g_clear_pointer(&request->response, json_node_unref);
    g_clear_error(&request->error);
}

static void
request_unref(gpointer request)
{
    g_atomic_rc_box_release_full(request, request_clear);
}

static gpointer
request_run(gpointer data)
{
    Request *request = data;
    g_autofree char *path =
        g_strdup_printf("/nodes/%s/%s", request->node, request->is_tasks ? "tasks" : "ha/history");
    g_autoptr(JsonObject) arguments =
        q_json_with_int("limit", request->is_tasks ? 0 : DECISIONS_MAX);

    q_json_set_optional(arguments, "source", request->is_tasks ? "all" : nullptr);
    g_cancellable_push_current(request->cancel);
    request->response =
        api_call_on(&request->session, request->node, API_GET, path, arguments, &request->error);
    g_cancellable_pop_current(request->cancel);
    g_async_queue_push(request->done, request);
    request_unref(request);
    return nullptr;
}

/* As root, because only a whole list shows whether it has dropped older entries. */
static Request *
request_start(ApiCall *call, const char *node, bool is_tasks, GAsyncQueue *done)
{
    Request *request = g_atomic_rc_box_new(Request);

    *request = (Request){ api_root_session(call), g_strdup(call->node),   g_strdup(node), is_tasks,
                          g_cancellable_new(),    g_async_queue_ref(done) };
    request->session.node = request->own_node;
    request->session.client = nullptr;
    g_thread_unref(g_thread_new("activity", request_run, g_atomic_rc_box_acquire(request)));
    return request;
}

/* Takes the requests that finish within @limit_ms out of @pending. */
static void
await_requests(GAsyncQueue *done, GHashTable *pending, int64_t limit_ms)
{
    int64_t end_ms = q_clock_mono_ms() + limit_ms;

    while (g_hash_table_size(pending) > 0) {
        Request *request =
            g_async_queue_timeout_pop(done, (guint64)MAX(end_ms - q_clock_mono_ms(), 0) * 1000);

        if (request == nullptr) {
            return;
        }
        g_hash_table_remove(pending, request);
    }
}

/* All nodes hold the newest tasks of each, also after it has failed. */
static void
add_published_tasks(CfsClient *cfs, ActivityRecords *records, const char *node)
{
    g_autofree char *text = cfs_status_get(cfs, node, "tasklist", nullptr);
    g_autoptr(JsonNode) rows = text != nullptr ? q_json_parse(text, -1, nullptr) : nullptr;

    if (q_json_rows(rows) != nullptr) {
        activity_add_tasks(records, node, q_json_rows(rows), SIZE_MAX);
    }
}

/* @request: its results must not be read if it @is_late */
static void
take_response(CfsClient *cfs, ActivityRecords *records, const Request *request, bool is_late)
{
    JsonArray *rows = is_late ? nullptr : q_json_rows(request->response);

    if (rows == nullptr) {
        activity_add_gap(records, "unreadable", request->is_tasks ? "tasks" : "decisions",
                         request->node,
                         is_late || request->error == nullptr ? "the node does not respond"
                                                              : request->error->message);
        if (request->is_tasks) {
            add_published_tasks(cfs, records, request->node);
        }
    } else if (request->is_tasks) {
        activity_add_tasks(records, request->node, rows, TASK_INDEX_MAX_BYTES);
    } else {
        activity_add_decisions(records, request->node, rows);
    }
}

static void
fetch_from_nodes(ApiCall *call, CfsClient *cfs, ActivityRecords *records, const char *tasks_of)
{
    g_autoptr(GHashTable) online = nullptr, pending = g_hash_table_new(nullptr, nullptr);
    g_autoptr(GPtrArray) nodes = ha_cluster_nodes(cfs, &online, nullptr);
    g_autoptr(GPtrArray) requests = g_ptr_array_new_with_free_func(request_unref);
    g_autoptr(GAsyncQueue) done = g_async_queue_new();
    bool may_audit = api_may(call, "/", "Sys.Audit");

    if (!may_audit) {
        activity_add_gap(records, "denied", "decisions", nullptr,
                         "Permission check failed (/, Sys.Audit)");
    }
    for (guint i = 0; i < nodes->len; i++) {
        const char *node = nodes->pdata[i];

        if (!g_hash_table_contains(online, node)) {
            activity_add_gap(records, "offline", nullptr, node, nullptr);
            add_published_tasks(cfs, records, node);
            continue;
        }
        if (may_audit) {
            g_ptr_array_add(requests, request_start(call, node, false, done));
        }
        if (tasks_of == nullptr || g_str_equal(tasks_of, node)) {
            g_ptr_array_add(requests, request_start(call, node, true, done));
        }
    }
    for (guint i = 0; i < requests->len; i++) {
        g_hash_table_add(pending, requests->pdata[i]);
    }
    await_requests(done, pending, WAIT_MS);
    for (guint i = 0; i < requests->len; i++) {
        Request *request = requests->pdata[i];

        take_response(cfs, records, request, g_hash_table_contains(pending, request));
        g_cancellable_cancel(request->cancel);
    }
    await_requests(done, pending, CANCEL_MS);
}

/* @rows: (inout) */
static void
hide_vms(ApiCall *call, JsonArray **rows)
{
    g_autoptr(VmFilter) filter = api_vm_filter(call);

    if (filter != nullptr && *rows != nullptr) {
        g_autoptr(JsonNode) all = q_json_node_array(*rows);
        g_autoptr(JsonNode) visible = vm_filter_json(filter, all);

        *rows = json_node_dup_array(visible);
    }
}

static void
hide_tasks(ApiCall *call, ActivityRecords *records)
{
    g_autoptr(JsonArray) all = records->tasks;

    records->tasks = json_array_new();
    ACTIVITY_FOR_EACH (task, all) {
        if (api_tasks_may_list(call, q_json_string(task, "upid", ""))) {
            json_array_add_object_element(records->tasks, json_object_ref(task));
        }
    }
    hide_vms(call, &records->tasks);
}

static void
add_failure(ActivityRecords *records, const char *record, const GError *error)
{
    activity_add_gap(records, error->code == Q_ERROR_DENIED ? "denied" : "unreadable", record,
                     nullptr, error->message);
}

/* Returns: (transfer full) (nullable): the response to the caller's own request */
static JsonNode *
get(ApiCall *call, ActivityRecords *records, const char *record, const char *path)
{
    g_autoptr(GError) error = nullptr;
    JsonNode *response = api_on_node(call, call->node, API_GET, path, nullptr, &error);

    if (response == nullptr) {
        add_failure(records, record, error);
    }
    return response;
}

bool
api_activity_fetch(ApiCall *call, ActivityRecords *records, uint32_t vmid, const char *node,
                   GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(GError) cause = nullptr;
    bool is_cut = false;

    if (cfs == nullptr) {
        return false;
    }
    if (!cfs_quorate(cfs, nullptr)) {
        activity_add_gap(records, "no-quorum", nullptr, nullptr, nullptr);
    }
    fetch_from_nodes(call, cfs, records, node);
    hide_tasks(call, records);
    hide_vms(call, &records->decisions);
    activity_records_sort(records);

    records->revisions = api_revisions_since(call, records->since_s, vmid, &is_cut, &cause);
    if (records->revisions == nullptr) {
        add_failure(records, "revisions", cause);
    } else if (is_cut) {
        activity_add_gap(records, "cut", "revisions", nullptr, nullptr);
    }
    g_autoptr(JsonNode) notifications =
        get(call, records, "notifications", "/cluster/notifications/history");
    if (notifications != nullptr) {
        activity_add_notifications(records, q_json_rows(notifications));
    }
    return true;
}

/* ------------------------------------------------------------------ the present */

static JsonArray *
read_offline(CfsClient *cfs)
{
    g_autoptr(GHashTable) online = nullptr;
    g_autoptr(GPtrArray) nodes = ha_cluster_nodes(cfs, &online, nullptr);
    JsonArray *rows = json_array_new();

    for (guint i = 0; i < nodes->len; i++) {
        if (!g_hash_table_contains(online, nodes->pdata[i])) {
            JsonObject *row = q_json_with_string("hostname", nodes->pdata[i]);

            activity_describe_absence(cfs, nodes->pdata[i], row);
            json_array_add_object_element(rows, row);
        }
    }
    return rows;
}

/* @vms: VM ID -> its row */
static void
add_verifications(const char *storage, GHashTable *vms)
{
    g_autoptr(JsonObject) state = restic_state_read(storage, nullptr);
    g_autoptr(GList) repositories = state != nullptr ? json_object_get_members(state) : nullptr;
    ResticName name;

    for (const GList *item = repositories; item != nullptr; item = item->next) {
        JsonObject *vm = restic_name_parse(item->data, &name)
                             ? g_hash_table_lookup(vms, GUINT_TO_POINTER(name.vmid))
                             : nullptr;
        if (vm == nullptr) {
            continue;
        }
        ResticVerification last = restic_state_verification(state, item->data);
        if (!last.failed && last.incomplete.last_s == 0) {
            json_object_set_int_member(vm, "verified",
                                       MAX(q_json_int(vm, "verified", 0), last.time_s));
        } else if (!last.is_empty) {
            json_object_set_int_member(vm, "damaged", 1);
        }
    }
}

static JsonArray *
read_backups(CfsClient *cfs, GError **error)
{
    g_autoptr(GPtrArray) ages = backup_ages(cfs, error);

    if (ages == nullptr) {
        return nullptr;
    }
    g_autoptr(GHashTable) vms = g_hash_table_new(nullptr, nullptr);
    g_autofree char *text = cfs_read(cfs, "storage.cfg", nullptr, nullptr, nullptr);
    g_autoptr(StorageConfig) storages = storage_config_parse(text);
    g_autoptr(GPtrArray) ids = storage_config_ids(storages);
    JsonArray *rows = json_array_new();

    for (guint i = 0; i < ages->len; i++) {
        const BackupAge *age = ages->pdata[i];
        JsonObject *row = q_json_with_int("vmid", age->vmid);

        json_object_set_int_member(row, "made", age->last_s);
        json_array_add_object_element(rows, row);
        g_hash_table_insert(vms, GUINT_TO_POINTER(age->vmid), row);
    }
    for (guint i = 0; i < ids->len; i++) {
        const QSection *section = storage_config_find(storages, ids->pdata[i], nullptr);

        if (section != nullptr && restic_is_storage(section)) {
            add_verifications(ids->pdata[i], vms);
        }
    }
    return rows;
}

static JsonArray *
predict_losses(CfsClient *cfs, GError **error)
{
    HaTiming timing;
    g_autoptr(HaWorld) world = crm_world_for_admission(&timing, error);
    g_autoptr(GHashTable) online = nullptr;
    g_autoptr(GPtrArray) nodes = ha_cluster_nodes(cfs, &online, nullptr);
    g_autoptr(JsonArray) losses = world != nullptr ? json_array_new() : nullptr;

    for (guint i = 0; world != nullptr && i < nodes->len; i++) {
        const char *const lost[] = { nodes->pdata[i], nullptr };

        if (!g_hash_table_contains(online, lost[0])) {
            continue;
        }
        JsonObject *loss = ha_what_if(world, &timing, &(HaQuestion){ .fail = lost }, error);
        if (loss == nullptr) {
            return nullptr;
        }
        json_object_set_string_member(loss, "lost", lost[0]);
        json_array_add_object_element(losses, loss);
    }
    return g_steal_pointer(&losses);
}

void
api_activity_fetch_state(ApiCall *call, ActivityRecords *records)
{
    CfsClient *cfs = api_cfs(call, nullptr);
    g_autoptr(JsonNode) resources = get(call, records, "reserves", "/cluster/resources");
    g_autoptr(JsonNode) verdict = get(call, records, "verdict", "/cluster/verdict");
    g_autoptr(GError) no_backups = nullptr, no_losses = nullptr;

    records->resources = resources != nullptr ? json_node_dup_array(resources) : nullptr;
    records->verdict = verdict != nullptr ? json_node_dup_object(verdict) : nullptr;
    records->offline = read_offline(cfs);
    records->backups = read_backups(cfs, &no_backups);
    records->losses = predict_losses(cfs, &no_losses);
    if (no_backups != nullptr) {
        add_failure(records, "backups", no_backups);
    }
    if (no_losses != nullptr && no_losses->code != Q_ERROR_NO_QUORUM) {
        add_failure(records, "reserves", no_losses);
    }
    hide_vms(call, &records->offline);
    hide_vms(call, &records->backups);
    hide_vms(call, &records->losses);
}
