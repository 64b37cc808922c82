#include "api/bulk.h"
#include <string.h>
#include "api/call.h"
#include "cfs/client/datacenter.h"
#include "api/index.h"
#include "base/json_write.h"
#include "guest/config/file.h"
#include "ops/ha/files.h"
#include "task/list.h"

enum { WORKERS = 4, POLL_MS = 500 };

typedef struct {
    char *node, *target, *statestorage;
    char **vms;
    int64_t max_workers, maxworkers, timeout;
    bool force, force_stop, online, with_local_disks, to_disk, replicate;
} BulkArgs;

typedef enum { BULK_START, BULK_SHUTDOWN, BULK_SUSPEND, BULK_MIGRATE, BULK_PROTECT } BulkKind;

static const struct {
    const char *path, *privilege, *done;
    bool of_running, of_stopped;
} actions[] = {
    [BULK_START] = { "status/start", "VM.PowerMgmt", "started", .of_stopped = true },
    [BULK_SHUTDOWN] = { "status/shutdown", "VM.PowerMgmt", "shut down", .of_running = true },
    [BULK_SUSPEND] = { "status/suspend", "VM.PowerMgmt", "suspended", .of_running = true },
    [BULK_MIGRATE] = { "migrate", "VM.Migrate", "moved", .of_running = true, .of_stopped = true },
    [BULK_PROTECT] = { "protect", "VM.Audit", "added to HA", .of_running = true,
                       .of_stopped = true },
};

/* One guest that something is done to. */
typedef struct {
    uint32_t vmid;
    char *node;
    bool running;
    int64_t order, delay_s; /* of `startup` */
    char *upid;             /* under way */
} Item;

static void
item_free(gpointer data)
{
    Item *item = data;

    g_free(item->node);
    g_free(item->upid);
    g_free(item);
}

static BulkKind
kind_of(const ApiCall *call)
{
    const char *path = call->method->path;

    return strstr(path, "start") != NULL     ? BULK_START
           : strstr(path, "suspend") != NULL ? BULK_SUSPEND
           : strstr(path, "migrate") != NULL ? BULK_MIGRATE
           : strstr(path, "protect") != NULL ? BULK_PROTECT
                                             : BULK_SHUTDOWN;
}

/* ------------------------------------------------------------------ which guests */

/* Reads `onboot` and `startup`. Returns: whether it is to be started with its node: those under HA
 * are their manager's matter. */
static bool
read_startup(ApiCall *call, Item *item)
{
    CfsClient *cfs = api_cfs(call, NULL);
    g_autoptr(GuestFile) file =
        cfs != NULL ? guest_file_read(cfs, item->node, item->vmid, NULL) : NULL;
    const GuestSection *section = file != NULL ? guest_config_main(file->config) : NULL;
    g_autoptr(QPropertyString) startup =
        section != NULL ? guest_get_properties(section, "startup", NULL) : NULL;
    bool down = kind_of(call) != BULK_START;
    g_auto(GuestHa) ha = { 0 };

    item->order = startup != NULL ? q_property_int(startup, "order", G_MAXINT64) : G_MAXINT64;
    item->delay_s = startup != NULL ? q_property_int(startup, down ? "down" : "up", -1) : -1;
    return section != NULL && guest_get_bool(section, "onboot", false)
           && guest_ha_read(cfs, item->vmid, &ha, NULL) && !ha.managed;
}

/* A VM on an offline node may be running: it is neither shut down nor to be kept stopped by HA.
 * A start or a migration fails by itself. */
static bool
lacks_state(const ApiCall *call, JsonObject *row)
{
    return kind_of(call) != BULK_START && kind_of(call) != BULK_MIGRATE
           && strcmp(q_json_string(row, "status", ""), "unknown") == 0;
}

static bool
is_meant(ApiCall *call, const BulkArgs *args, JsonObject *row, const char *vmid)
{
    BulkKind kind = kind_of(call);
    const char *node = q_json_string(row, "node", "");
    bool running = strcmp(q_json_string(row, "status", ""), "running") == 0;

    return strcmp(q_json_string(row, "type", ""), "qemu") == 0
           && (args->node == NULL || strcmp(args->node, node) == 0)
           && (args->vms == NULL || g_strv_contains((const char *const *)args->vms, vmid))
           && (running || lacks_state(call, row) ? actions[kind].of_running
                                                 : actions[kind].of_stopped)
           && (kind == BULK_MIGRATE || !q_json_bool(row, "template", false))
           && (kind != BULK_MIGRATE || strcmp(args->target, node) != 0);
}

/* What is asked of the caller for one guest, before anything is done with others.
 * Returns: a privilege on the guest that he lacks; NULL: none */
static const char *
missing_privilege(ApiCall *call, const BulkArgs *args, const char *vmid)
{
    const char *needed[] = { actions[kind_of(call)].privilege,
                             args->to_disk ? "VM.Config.Disk" : NULL };
    g_autofree char *path = g_strdup_printf("/vms/%s", vmid);

    for (size_t i = 0; i < G_N_ELEMENTS(needed); i++) {
        if (needed[i] != NULL && !api_may(call, path, needed[i])) {
            return needed[i];
        }
    }
    return NULL;
}

static gint
by_order(gconstpointer a, gconstpointer b)
{
    const Item *x = *(Item *const *)a, *y = *(Item *const *)b;

    return x->order != y->order ? (x->order < y->order ? -1 : 1)
                                : (x->vmid > y->vmid) - (x->vmid < y->vmid);
}

static GPtrArray *
find_items(ApiCall *call, const BulkArgs *args, GError **error)
{
    ClusterView *view = api_view(call, error);
    g_autoptr(GBytes) text = view != NULL ? view_text(view, call->user, "vm") : NULL;
    g_autoptr(JsonNode) all = text != NULL ? q_json_parse(g_bytes_get_data(text, NULL),
                                                          (gssize)g_bytes_get_size(text), error)
                                           : NULL;
    bool at_boot = kind_of(call) == BULK_START && args->node != NULL && !args->force;

    if (all == NULL) {
        return NULL;
    }
    GPtrArray *items = g_ptr_array_new_with_free_func(item_free);
    JsonArray *rows = json_node_get_array(all);
    for (guint i = 0; i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        g_autofree char *vmid = g_strdup_printf("%d", (int)q_json_int(row, "vmid", 0));
        if (!is_meant(call, args, row, vmid)) {
            continue;
        }
        const char *missing = missing_privilege(call, args, vmid);
        if (missing != NULL) {
            api_log(call, "skipping VM %s: no %s on /vms/%s", vmid, missing, vmid);
            continue;
        }
        if (lacks_state(call, row)) {
            api_warn(call, "VM %s: skipped, because its node is offline", vmid);
            continue;
        }
        Item *item = g_new0(Item, 1);
        item->vmid = (uint32_t)q_json_int(row, "vmid", 0);
        item->node = g_strdup(q_json_string(row, "node", ""));
        item->running = strcmp(q_json_string(row, "status", ""), "running") == 0;
        if (read_startup(call, item) || !at_boot) {
            g_ptr_array_add(items, item);
        } else {
            item_free(item);
        }
    }
    g_ptr_array_sort(items, by_order);
    return items;
}

/* ------------------------------------------------------------------ doing it */

/* The console reads the log lines that begin with "VM ID": ui/src/core/bulk.ts. */

static JsonObject *
parameters_for(ApiCall *call, const BulkArgs *args, const Item *item)
{
    JsonObject *parameters = json_object_new();

    switch (kind_of(call)) {
    case BULK_START:
        if (api_given(call, "timeout")) {
            json_object_set_int_member(parameters, "timeout", args->timeout);
        }
        break;
    case BULK_SHUTDOWN:
        json_object_set_int_member(
            parameters, "timeout",
            item->delay_s >= 0 && !api_given(call, "timeout") ? item->delay_s : args->timeout);
        json_object_set_int_member(parameters, "forceStop", args->force_stop);
        break;
    case BULK_SUSPEND:
        q_json_set_nonzero(parameters, "todisk", args->to_disk);
        q_json_set_optional(parameters, "statestorage", args->statestorage);
        break;
    case BULK_MIGRATE:
        json_object_set_string_member(parameters, "target", args->target);
        if (item->running) {
            json_object_set_int_member(parameters, "online",
                                       !api_given(call, "online") || args->online);
        }
        q_json_set_nonzero(parameters, "with-local-disks", args->with_local_disks);
        break;
    case BULK_PROTECT: {
        if (args->replicate) {
            break;
        }
        g_autofree char *sid = g_strdup_printf("vm:%u", item->vmid);
        json_object_set_string_member(parameters, "sid", sid);
        json_object_set_string_member(parameters, "state", item->running ? "started" : "stopped");
        break;
    }
    }
    return parameters;
}

static bool
begin(ApiCall *call, const BulkArgs *args, Item *item)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(JsonObject) parameters = parameters_for(call, args, item);
    bool only_adds = kind_of(call) == BULK_PROTECT && !args->replicate;
    g_autofree char *path = only_adds ? g_strdup("/cluster/ha/resources")
                                      : g_strdup_printf("/nodes/%s/qemu/%u/%s", item->node,
                                                        item->vmid, actions[kind_of(call)].path);
    g_autoptr(JsonNode) answer =
        api_on_node(call, only_adds ? call->node : item->node, API_POST, path, parameters, &error);

    if (answer == NULL) {
        g_autofree char *why = g_strdelimit(g_strchomp(api_error_text(error, false)), "\n", ' ');
        api_warn(call, "VM %u on %s: %s", item->vmid, item->node, why);
        return false;
    }
    if (JSON_NODE_HOLDS_VALUE(answer)) {
        item->upid = g_strdup(json_node_get_string(answer));
    }
    api_log(call, "VM %u on %s: %s", item->vmid, item->node,
            item->upid != NULL ? item->upid : actions[kind_of(call)].done);
    return item->upid != NULL;
}

/* Has its task ended? Says how. */
static bool
has_ended(ApiCall *call, const Item *item)
{
    g_autoptr(GError) error = NULL;
    g_autofree char *path = g_strdup_printf("/nodes/%s/tasks/%s/status", item->node, item->upid);
    g_autoptr(JsonNode) answer = api_on_node(call, item->node, API_GET, path, NULL, &error);

    if (answer == NULL) {
        api_warn(call, "VM %u on %s: outcome unknown: %s", item->vmid, item->node, error->message);
        return true;
    }
    JsonObject *status = json_node_get_object(answer);
    if (strcmp(q_json_string(status, "status", ""), "running") == 0) {
        return false;
    }
    const char *end = q_json_string(status, "exitstatus", "unknown");
    if (strcmp(end, "OK") == 0) {
        bool is_request = q_is_word_of("hastart hastop", q_json_string(status, "type", ""));

        api_log(call, "VM %u%s %s", item->vmid, is_request ? ":" : "",
                is_request ? "requested from HA" : actions[kind_of(call)].done);
    } else {
        api_warn(call, "VM %u: %s", item->vmid, end);
    }
    return true;
}

static void
reap(ApiCall *call, GPtrArray *active, guint leave)
{
    while (active->len > leave) {
        for (guint i = active->len; i > 0; i--) {
            if (has_ended(call, active->pdata[i - 1])) {
                g_ptr_array_remove_index(active, i - 1);
            }
        }
        if (active->len > leave) {
            g_usleep(POLL_MS * 1000);
        }
    }
}

static int64_t
workers(ApiCall *call, const BulkArgs *args)
{
    return api_given(call, "max-workers") ? args->max_workers
           : api_given(call, "maxworkers")
               ? args->maxworkers
               : MIN(datacenter_max_workers(api_cfs(call, NULL), WORKERS), 64);
}

/* Those of one `order` at once, as far as there are workers; the next ones when they are done.
 * Down it goes in the opposite order. */
static JsonNode *
bulk_run(ApiCall *call, const void *data, GError **error)
{
    const BulkArgs *args = data;
    g_autoptr(GPtrArray) items = find_items(call, args, error);
    g_autoptr(GPtrArray) active = g_ptr_array_new();
    bool down = kind_of(call) == BULK_SHUTDOWN || kind_of(call) == BULK_SUSPEND;
    const Item *before = NULL;

    if (items == NULL) {
        return NULL;
    }
    if (items->len == 0) {
        api_log(call, "no matching VM");
    }
    /* The plan for each VM must count the space and memory of those before it. */
    guint limit = args->replicate ? 1 : (guint)workers(call, args);
    if (strcmp(call->user, "root@pam") != 0) {
        limit = MIN(limit, TASKS_OF_USER_MAX / 2); /* each worker is a task of this user */
    }
    for (guint i = 0; i < items->len; i++) {
        Item *item = items->pdata[down ? items->len - 1 - i : i];
        if (before != NULL && before->order != item->order) {
            reap(call, active, 0);
            if (!down && kind_of(call) != BULK_PROTECT && before->delay_s > 0) {
                api_log(call, "waiting %d s for the startup delay of VM %u", (int)before->delay_s,
                        before->vmid);
                g_usleep((gulong)before->delay_s * G_USEC_PER_SEC);
            }
        }
        before = item;
        if (begin(call, args, item)) {
            g_ptr_array_add(active, item);
            reap(call, active, limit - 1);
        }
    }
    reap(call, active, 0);
    return q_json_node_null();
}

static bool
check_target(ApiCall *call, const BulkArgs *args, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);

    if (g_strcmp0(args->node, args->target) == 0) {
        return q_error_blame(error, "target", "the VMs are already on node '%s'", args->target);
    }
    return cfs != NULL && ha_check_node(cfs, "target", args->target, true, error);
}

/* Named guests: the privilege on each; else on everything, and guests with rules of their own are
 * left out by find_items(). */
static bool
prepare(ApiCall *call, const void *data, GError **error)
{
    const BulkArgs *args = data;
    const char *privilege = actions[kind_of(call)].privilege;

    if (kind_of(call) == BULK_PROTECT && !api_require(call, "Sys.Console", error, "/")) {
        return false;
    }
    if (args->statestorage != NULL) {
        if (!api_require(call, "Datastore.AllocateSpace", error, "/storage/%s",
                         args->statestorage)) {
            return false;
        }
    }
    for (char **vmid = args->vms; vmid != NULL && *vmid != NULL; vmid++) {
        const char *missing = missing_privilege(call, args, *vmid);
        if (missing != NULL) {
            g_autofree char *path = g_strdup_printf("/vms/%s", *vmid);
            return api_denied(error, path, missing);
        }
    }
    if ((args->vms == NULL || args->vms[0] == NULL) && !api_may(call, "/", privilege)) {
        return q_set_error(error, Q_ERROR_DENIED,
                           "Permission check failed (/, %s): list your own VMs in 'vms'",
                           privilege);
    }
    return kind_of(call) != BULK_MIGRATE || check_target(call, args, error);
}

/* ------------------------------------------------------------------ rows */

/* clang-format off */
#define NODE API_PARAM(BulkArgs, node, API_NODE, .doc = "Node of the VMs.")
#define LIST API_PARAM(BulkArgs, vms, API_LIST, .optional = true, .format = "pve-vmid-list", .doc = "Only these VMs.")
#define ARRAY API_PARAM(BulkArgs, vms, API_ARRAY, .optional = true, .format = "pve-vmid", .doc = "Only these VMs.")
#define WORKERS_PARAM(...) API_PARAM(BulkArgs, max_workers, API_INTEGER, API_NAME("max-workers"), .optional = true, API_MIN(1), API_MAX(64), __VA_ARGS__ .doc = "Maximum number of parallel tasks.")
#define OLD_WORKERS(...) API_PARAM(BulkArgs, maxworkers, API_INTEGER, .optional = true, API_MIN(1), API_MAX(64), __VA_ARGS__ .doc = "Deprecated name of max-workers.")
#define TARGET API_PARAM(BulkArgs, target, API_NODE, .doc = "Target node.")
#define DISKS API_PARAM(BulkArgs, with_local_disks, API_BOOLEAN, API_NAME("with-local-disks"), .optional = true, .doc = "Also migrate VMs with local disks.")
#define FORCE_STOP API_PARAM(BulkArgs, force_stop, API_BOOLEAN, API_NAME("force-stop"), .optional = true, .def = "1", .doc = "Stop VMs that have not shut down in time.")

static const ApiParam startall_params[] = {
    NODE, LIST, WORKERS_PARAM(),
    API_PARAM(BulkArgs, force, API_BOOLEAN, .optional = true, .def = "0", .doc = "Also start VMs without onboot."),
    { 0 },
};
static const ApiParam stopall_params[] = {
    NODE, LIST, WORKERS_PARAM(), FORCE_STOP,
    API_PARAM(BulkArgs, timeout, API_INTEGER, .optional = true, .def = "180", API_MIN(0), API_MAX(7200), .doc = "Shutdown timeout of each VM, in seconds."),
    { 0 },
};
static const ApiParam suspendall_params[] = { NODE, LIST, WORKERS_PARAM(), { 0 } };
static const ApiParam migrateall_params[] = { NODE, LIST, WORKERS_PARAM(), OLD_WORKERS(), TARGET, DISKS, { 0 } };

static const ApiParam start_params[] = {
    ARRAY, WORKERS_PARAM(.def = "4",), OLD_WORKERS(.def = "4",),
    API_PARAM(BulkArgs, timeout, API_INTEGER, .optional = true, .doc = "Start timeout of each VM, in seconds."),
    { 0 },
};
static const ApiParam shutdown_params[] = {
    ARRAY, WORKERS_PARAM(.def = "4",), OLD_WORKERS(.def = "4",), FORCE_STOP,
    API_PARAM(BulkArgs, timeout, API_INTEGER, .optional = true, .def = "180", .doc = "Shutdown timeout of each VM, in seconds."),
    { 0 },
};
static const ApiParam suspend_params[] = {
    ARRAY, WORKERS_PARAM(.def = "4",), OLD_WORKERS(.def = "4",),
    API_PARAM(BulkArgs, statestorage, API_STORAGE, .optional = true, .requires = "to-disk", .doc = "Storage for their memory."),
    API_PARAM(BulkArgs, to_disk, API_BOOLEAN, API_NAME("to-disk"), .optional = true, .def = "0", .doc = "Hibernate: write the memory to disk and stop the VM."),
    { 0 },
};
static const ApiParam migrate_params[] = {
    ARRAY, WORKERS_PARAM(.def = "1",), OLD_WORKERS(.def = "1",), TARGET, DISKS,
    API_PARAM(BulkArgs, online, API_BOOLEAN, .optional = true, .doc = "Migrate running VMs live."),
    { 0 },
};
static const ApiParam protect_params[] = {
    API_PARAM(BulkArgs, vms, API_ARRAY, .format = "pve-vmid", .doc = "The VMs."),
    API_PARAM(BulkArgs, replicate, API_BOOLEAN, .optional = true, .def = "0", .doc = "Run the task of 'ha-manager protect' for one VM after another: replicate local disks, and refuse a VM that could not be recovered."),
    { 0 },
};

#define BULK(PATH, TASK, DOC, PARAMS, ...)                                                         \
    {                                                                                              \
        .verb = API_POST, .path = (PATH), .doc = (DOC), .params = (PARAMS), .returns = API_UPID,   \
        .access = "all+", .as_root = true, .needs_quorum = true, .task = (TASK),                   \
        .prepare = prepare, .run = bulk_run, __VA_ARGS__                                           \
    }
#define OF_NODE .on_node = "node"
const ApiMethod api_bulk_startall = BULK("/nodes/{node}/startall", "startall", "Start a node's VMs that have onboot set, in startup order.", startall_params, OF_NODE);
const ApiMethod api_bulk_stopall = BULK("/nodes/{node}/stopall", "stopall", "Shut down a node's VMs, in reverse startup order.", stopall_params, OF_NODE);
static const ApiMethod suspendall = BULK("/nodes/{node}/suspendall", "suspendall", "Suspend the VMs of a node.", suspendall_params, OF_NODE);
const ApiMethod api_bulk_migrateall = BULK("/nodes/{node}/migrateall", "migrateall", "Migrate all VMs of a node to another node.", migrateall_params, OF_NODE, .evacuates = true);
static const ApiMethod bulk_start = BULK("/cluster/bulk-action/guest/start", "bulk-start", "Start many VMs.", start_params);
static const ApiMethod bulk_shutdown = BULK("/cluster/bulk-action/guest/shutdown", "bulk-shutdown", "Shut many VMs down.", shutdown_params);
static const ApiMethod bulk_suspend = BULK("/cluster/bulk-action/guest/suspend", "bulk-suspend", "Suspend many VMs.", suspend_params);
static const ApiMethod bulk_migrate = BULK("/cluster/bulk-action/guest/migrate", "bulk-migrate", "Migrate many VMs to one node.", migrate_params);
static const ApiMethod bulk_protect = BULK("/cluster/bulk-action/guest/protect", "bulk-protect", "Add many VMs to HA, each in its present state.", protect_params);

#define INDEX(PATH, DOC) { API_INDEX(PATH, api_index_names), .doc = (DOC), .access = "all" }
static const ApiMethod bulk_index = INDEX("/cluster/bulk-action", "Directory index of bulk actions.");
static const ApiMethod bulk_guest_index = INDEX("/cluster/bulk-action/guest", "Directory index of bulk actions on VMs.");
/* clang-format on */

const ApiMethod *const api_bulk_methods[] = {
    &bulk_index,       &bulk_guest_index, &bulk_start,          &bulk_shutdown,
    &bulk_suspend,     &bulk_migrate,     &bulk_protect,        &api_bulk_startall,
    &api_bulk_stopall, &suspendall,       &api_bulk_migrateall, NULL,
};
