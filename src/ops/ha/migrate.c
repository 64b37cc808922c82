#include "ops/ha/migrate.h"
#include <signal.h>
#include <string.h>
#include <unistd.h>
#include "guest/config/file.h"
#include "guest/operation/operation.h"
#include "ha/core/insight/explain.h"
#include "ha/crm_socket.h"
#include "ops/ha/request.h"
#include "sys/clock.h"
#include "sys/process.h"
#include "sys/wait.h"
#include "task/list.h"
#include "task/task.h"

enum {
    POLL_MS = 100,
    EXPLAIN_MS = 2000,   /* between two checks of what the VM's start waits for */
    CRM_WAIT_MS = 30000, /* for the CRM to take a command, or to note a result */
};

/* ------------------------------------------------------------------ options */

char *
ha_migrate_options_text(const VmMigrate *options)
{
    g_autoptr(GString) text = g_string_new(NULL);

    if (options->bwlimit_kib_s >= 0) {
        g_string_append_printf(text, "&bwlimit=%" G_GINT64_FORMAT, options->bwlimit_kib_s);
    }
    if (options->network != NULL) {
        g_string_append(text, "&network=");
        g_string_append_uri_escaped(text, options->network, ":/", FALSE);
    }
    if (options->postcopy) {
        g_string_append(text, "&postcopy=1");
    }
    if (options->type != NULL) {
        g_string_append_printf(text, "&type=%s", options->type);
    }
    if (options->max_downtime_s > 0) {
        g_string_append_printf(text, "&max-downtime-ms=%.0f", options->max_downtime_s * 1000);
    }
    return text->len > 0 ? g_strdup(text->str + 1) : NULL;
}

void
ha_migrate_options_parse(const char *text, VmMigrate *options)
{
    g_autoptr(GHashTable) given =
        text != NULL ? g_uri_parse_params(text, -1, "&", G_URI_PARAMS_NONE, NULL) : NULL;
    const char *limit = given != NULL ? g_hash_table_lookup(given, "bwlimit") : NULL;
    const char *downtime_ms = given != NULL ? g_hash_table_lookup(given, "max-downtime-ms") : NULL;
    gint64 kib_s = -1;

    if (limit != NULL) {
        g_ascii_string_to_signed(limit, 10, 0, G_MAXINT64, &kib_s, NULL);
    }
    options->bwlimit_kib_s = kib_s;
    options->network =
        given != NULL ? g_intern_string(g_hash_table_lookup(given, "network")) : NULL;
    options->type = given != NULL ? g_intern_string(g_hash_table_lookup(given, "type")) : NULL;
    options->max_downtime_s = downtime_ms != NULL ? g_ascii_strtod(downtime_ms, NULL) / 1000 : 0;
    options->postcopy =
        given != NULL && g_strcmp0(g_hash_table_lookup(given, "postcopy"), "1") == 0;
}

/* ------------------------------------------------------------------ the LRM's task */

typedef struct {
    Ops *ops;
    CfsClient *cfs;
    uint32_t vmid;
    const char *sid, *target, *options;
    uint64_t since_ticks; /* migration tasks that began earlier belong to other commands */
    int64_t since_s;
    bool followed; /* the LRM's task has ended */
    bool arrived;  /* and it has brought the VM to the target */
    char *failure; /* or its error */

    int64_t explain_at_ms;    /* monotonic; 0: the CRM has not deferred the command */
    const char *wait_reason;  /* interned: of the wait that was logged last; NULL: none */
    const char *logged_state; /* static; NULL: none */
} Request;

static volatile sig_atomic_t interrupted;

static void
on_interrupt(int number)
{
    interrupted = 1;
}

/* (transfer full) (nullable): the VM's first migration task since @since_ticks */
static Upid *
find_task(const Request *request)
{
    g_autoptr(GPtrArray) tasks = task_list_active(NULL);
    g_autofree char *id = g_strdup_printf("%u", request->vmid);

    for (guint i = tasks != NULL ? tasks->len : 0; i > 0; i--) {
        const TaskEntry *task = tasks->pdata[i - 1];

        /* Ticks count from the boot, and the list also has tasks of earlier boots. */
        if (strcmp(task->upid->type, "qmigrate") == 0 && strcmp(task->upid->id, id) == 0
            && task->upid->start_ticks >= request->since_ticks
            && task->upid->started_at_s >= request->since_s) {
            return upid_parse(task->text, NULL);
        }
    }
    return NULL;
}

static void
follow_task(Request *request, const Upid *task)
{
    struct sigaction action = { .sa_handler = on_interrupt }, old_term, old_int;
    g_autofree char *upid = upid_text(task);

    sigaction(SIGTERM, &action, &old_term);
    sigaction(SIGINT, &action, &old_int);
    g_autofree char *status = task_log_follow(upid, fileno(request->ops->log), &interrupted, NULL);
    sigaction(SIGTERM, &old_term, NULL);
    sigaction(SIGINT, &old_int, NULL);
    if (status != NULL && g_str_has_prefix(status, "WARNINGS: ")) {
        request->ops->warnings += (int)g_ascii_strtoll(status + strlen("WARNINGS: "), NULL, 10);
    } else if (status != NULL && strcmp(status, "OK") != 0) {
        request->failure = g_steal_pointer(&status);
    }
    /* A task that succeeds and leaves the VM here was a dry run: wait for the next. */
    g_autoptr(GuestFile) there =
        guest_file_read(request->cfs, request->target, request->vmid, NULL);
    request->arrived = there != NULL;
    request->followed = request->arrived || request->failure != NULL;
    request->since_ticks = task->start_ticks + 1;
}

/* ------------------------------------------------------------------ the CRM */

static bool
is_queued(const Request *request)
{
    g_autoptr(GError) error = NULL;
    g_autofree char *queue = cfs_read(request->cfs, HA_COMMANDS_FILE, NULL, NULL, &error);
    g_autofree char *line = g_strdup_printf("migrate %s %s\n", request->sid, request->target);

    return queue != NULL ? strstr(queue, line) != NULL : error->code != Q_ERROR_NOT_FOUND;
}

typedef enum { PENDING, DEFERRED, MIGRATING, DECIDED } Progress;

/* The CRM defers the command until the VM has started. Logs why, whenever the reason changes. */
static void
explain_delay(Request *request, const char *node)
{
    int64_t now_ms = q_clock_mono_ms();
    bool is_first = request->explain_at_ms == 0;
    HaExplainFacts facts = { .node = request->ops->node };
    HaTiming timing;

    if (now_ms < request->explain_at_ms) {
        return;
    }
    request->explain_at_ms = now_ms + EXPLAIN_MS;
    if (is_first) {
        return; /* most starts are over before the next check */
    }
    if (request->wait_reason == NULL) {
        ops_log(request->ops,
                "VM %u has not started yet: it migrates after its start, so that it is not down "
                "while its disks are copied",
                request->vmid);
        ops_log(request->ops, "To migrate it offline instead: ha-manager relocate %s %s",
                request->sid, request->target);
        ops_log(request->ops, "To withdraw the request: ha-manager migrate %s %s", request->sid,
                node);
    }
    g_autoptr(HaWorld) world = crm_world_ask(&timing, NULL);
    g_autoptr(JsonObject) explanation =
        world != NULL ? ha_explain(world, &timing, request->sid, &facts, NULL) : NULL;
    JsonObject *wait = explanation != NULL ? q_json_object(explanation, "wait") : NULL;
    const char *reason = g_intern_string(wait != NULL ? q_json_string(wait, "reason", "") : "");
    if (wait != NULL && reason != request->wait_reason) {
        ops_log(request->ops, "VM %u waits for %s", request->vmid, q_json_string(wait, "what", ""));
    }
    request->wait_reason = reason;
}

/* The CRM keeps a command through these states, however long they last. */
static bool
is_passing_state(HaState state)
{
    return state == HA_STATE_REQUEST_STOP || state == HA_STATE_REQUEST_START
           || state == HA_STATE_REQUEST_START_BALANCE || state == HA_STATE_RECOVERY;
}

/* One poll. @node: (out) (transfer full): where the CRM has the VM, once that is DECIDED */
static Progress
poll_once(Request *request, char **node)
{
    /* In this order: the CRM empties the queue and writes its status in one update, and the LRM
     * starts its task after that. */
    g_autoptr(Upid) earlier = find_task(request);
    bool queued = is_queued(request);
    g_autoptr(HaStatus) status = ha_status_read(request->cfs);
    const HaService *service = ha_status_service(status, request->sid);
    bool moving = service != NULL
                  && (service->state == HA_STATE_MIGRATE || service->state == HA_STATE_RELOCATE);

    if (!request->followed && (queued || service == NULL || service->command != NULL)) {
        request->since_ticks = earlier != NULL ? earlier->start_ticks + 1 : request->since_ticks;
        if (!queued && service != NULL && service->state == HA_STATE_STARTED
            && g_strcmp0(service->command_node, request->target) == 0) {
            explain_delay(request, service->node);
            return DEFERRED;
        }
        if (!queued && service != NULL && g_strcmp0(service->command_node, request->target) == 0
            && is_passing_state(service->state)) {
            if (request->logged_state != ha_state_name(service->state)) {
                request->logged_state = ha_state_name(service->state);
                ops_log(request->ops, "VM %u is in the HA state '%s', and migrates afterwards",
                        request->vmid, request->logged_state);
            }
            return DEFERRED;
        }
        return moving ? MIGRATING : PENDING;
    }
    g_autoptr(Upid) task = !request->followed ? find_task(request) : NULL;
    if (task != NULL) {
        follow_task(request, task);
        return MIGRATING;
    }
    if (service == NULL || (moving && g_strcmp0(service->node, request->target) != 0)) {
        return request->followed ? PENDING : MIGRATING;
    }
    *node = g_strdup(service->node);
    return DECIDED;
}

/* The LRM starts no task for a locked VM. */
static bool
report_not_migrated(const Request *request, const char *node, GError **error)
{
    g_autoptr(GuestFile) file = guest_file_read(request->cfs, NULL, request->vmid, NULL);

    return (file == NULL || guest_file_check_lock(file, false, error))
           && q_set_error(
               error, Q_ERROR_CONFLICT,
               "HA did not migrate VM %u, which is on node '%s': see ha-manager explain %s",
               request->vmid, node, request->sid);
}

static bool
await_result(Request *request, GError **error)
{
    QWait wait = q_wait_begin(CRM_WAIT_MS, POLL_MS);
    g_autofree char *node = NULL;
    Progress progress;

    while ((progress = poll_once(request, &node)) != DECIDED) {
        if (progress != PENDING) {
            wait = q_wait_begin(CRM_WAIT_MS, POLL_MS);
        }
        if (!q_wait_pause(&wait, NULL)) {
            break;
        }
    }
    g_autofree char *failure = g_steal_pointer(&request->failure);
    if (failure != NULL) {
        return q_set_error(error, Q_ERROR_IO, "%s", failure);
    }
    if (request->arrived || g_strcmp0(node, request->target) == 0) {
        ops_log(request->ops, "VM %u is on node '%s'", request->vmid, request->target);
        return true;
    }
    return node != NULL
               ? report_not_migrated(request, node, error)
               : q_set_error(error, Q_ERROR_TIMEOUT,
                             "the HA manager has not moved VM %u: see ha-manager explain %s",
                             request->vmid, request->sid);
}

bool
ha_migrate(Ops *ops, uint32_t vmid, const VmMigrate *options, GError **error)
{
    g_autofree char *sid = g_strdup_printf("vm:%u", vmid);
    g_autofree char *word = ha_migrate_options_text(options);
    Request request = { .ops = ops,
                        .cfs = ops_cfs(ops, error),
                        .vmid = vmid,
                        .sid = sid,
                        .target = options->target,
                        .options = word,
                        .since_ticks = q_process_start_ticks(getpid()),
                        .since_s = q_clock_wall_s() };

    if (request.cfs == NULL) {
        return false;
    }
    /* HA would cancel the backup, which only its own migrations may do. */
    if (operation_worker(vmid, OPERATION_BACKUP) != 0) {
        return q_set_error(error, Q_ERROR_BUSY,
                           "VM is locked (backup): wait for the backup, or cancel it with "
                           "ha-manager migrate");
    }
    ops_log(ops, "Requesting HA migration for VM %u to node %s", vmid, options->target);
    g_autoptr(JsonObject) answer =
        ha_request_move(ops, request.cfs, "migrate", sid, options->target, word, error);
    JsonArray *blocking = answer != NULL ? q_json_array(answer, "blocking-resources") : NULL;
    if (blocking != NULL) {
        JsonObject *first = json_array_get_object_element(blocking, 0);
        g_autofree char *why = ha_apart_text(sid, q_json_string(first, "sid", ""), options->target);
        return q_set_error(error, Q_ERROR_CONFLICT, "%s", why);
    }
    return answer != NULL && await_result(&request, error);
}
