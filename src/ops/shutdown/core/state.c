#include "ops/shutdown/core/state.h"
#include "base/json_write.h"

enum { LOG_MAX_LINES = 200 };

typedef struct {
    int64_t number, time_s;
    char *text;
    JsonObject *stored;
} Line;

/* clang-format off */
static const char *const vm_words[] = { "waiting", "starting", "up", "failed", "skipped", "running", "stopping", "stopped", NULL };
static const char *const phase_words[] = { "", "preparing", "stopping", "replicating", "ready", "off", "starting", "done", NULL };
static const char *const record_words[] = { "", "stopping", "starting", "done", NULL };
static_assert(G_N_ELEMENTS(vm_words) == SHUTDOWN_VM_UNKNOWN + 1);
static_assert(G_N_ELEMENTS(phase_words) == SHUTDOWN_UNKNOWN_PHASE + 1);
static_assert(G_N_ELEMENTS(record_words) == SHUTDOWN_RECORD_UNKNOWN + 1);

enum { VM_FIELDS_OF_ONE_BOOT = 8 }; /* the first named rows */
static const QJsonField vm_fields[] = {
    Q_JSON_STORED(ShutdownVm),
    Q_JSON_FIELD(ShutdownVm, state,     "state",    Q_FIELD_ENUM, .words = vm_words),
    Q_JSON_FIELD(ShutdownVm, limit_ms,  "limit-ms", Q_FIELD_INT,  .absent = SHUTDOWN_UNSET),
    Q_JSON_FIELD(ShutdownVm, turn_ms,   "turn-ms",  Q_FIELD_INT,  .absent = SHUTDOWN_UNSET),
    Q_JSON_FIELD(ShutdownVm, up_ms,     "up-ms",    Q_FIELD_INT,  .absent = SHUTDOWN_UNSET),
    Q_JSON_FIELD(ShutdownVm, retry_ms,  "retry-ms", Q_FIELD_INT),
    Q_JSON_FIELD(ShutdownVm, tries,     "tries",    Q_FIELD_INT),
    Q_JSON_FIELD(ShutdownVm, task,      "task",     Q_FIELD_STRING),
    Q_JSON_FIELD(ShutdownVm, is_late,   "late",     Q_FIELD_BOOL),

    Q_JSON_FIELD(ShutdownVm, vmid,      "vmid",     Q_FIELD_ID),
    Q_JSON_FIELD(ShutdownVm, name,      "name",     Q_FIELD_TEXT),
    Q_JSON_FIELD(ShutdownVm, node,      "node",     Q_FIELD_TEXT),
    Q_JSON_FIELD(ShutdownVm, order,     "order",    Q_FIELD_INT,  .absent = SHUTDOWN_UNSET),
    Q_JSON_FIELD(ShutdownVm, up_s,      "up",       Q_FIELD_INT,  .is_required = true),
    Q_JSON_FIELD(ShutdownVm, down_s,    "down",     Q_FIELD_INT,  .is_required = true),
    Q_JSON_FIELD(ShutdownVm, depends,   "depends",  Q_FIELD_IDS),
    Q_JSON_FIELD(ShutdownVm, has_probe, "probe",    Q_FIELD_BOOL),
    Q_JSON_FIELD(ShutdownVm, rank,      "rank",     Q_FIELD_INT,  .is_required = true),
    { 0 },
};

static const QJsonField request_fields[] = {
    Q_JSON_STORED(ShutdownRequest),
    Q_JSON_FIELD(ShutdownRequest, id,           "id",          Q_FIELD_TEXT),
    Q_JSON_FIELD(ShutdownRequest, user,         "user",        Q_FIELD_TEXT),
    Q_JSON_FIELD(ShutdownRequest, started_at_s, "starttime",   Q_FIELD_INT),
    Q_JSON_FIELD(ShutdownRequest, timeout_s,    "timeout",     Q_FIELD_INT),
    Q_JSON_FIELD(ShutdownRequest, deadline_s,   "deadline",    Q_FIELD_INT),
    Q_JSON_FIELD(ShutdownRequest, deadline_ms,  "deadline-ms", Q_FIELD_INT),
    Q_JSON_FIELD(ShutdownRequest, wait_s,       "wait",        Q_FIELD_INT, .is_required = true),
    Q_JSON_FIELD(ShutdownRequest, known_off_s,  "known-off",   Q_FIELD_INT),
    { 0 },
};

static const QJsonField line_fields[] = {
    Q_JSON_STORED(Line),
    Q_JSON_FIELD(Line, number, "n",    Q_FIELD_INT),
    Q_JSON_FIELD(Line, time_s, "time", Q_FIELD_INT),
    Q_JSON_FIELD(Line, text,   "text", Q_FIELD_STRING),
    { 0 },
};

static void vm_unref(gpointer vm), line_free(gpointer line);
#define REQUEST Q_FIELD_RECORD, Q_JSON_NESTED(ShutdownRequest, request_fields, shutdown_request_unref), .is_shared = true
#define VMS Q_FIELD_RECORDS, Q_JSON_NESTED(ShutdownVm, vm_fields, vm_unref), .is_shared = true

static const QJsonField report_fields[] = {
    Q_JSON_STORED(ShutdownReport),
    Q_JSON_FIELD(ShutdownReport, boot,     "boot",     Q_FIELD_TEXT),
    Q_JSON_FIELD(ShutdownReport, phase,    "phase",    Q_FIELD_ENUM, .words = phase_words),
    Q_JSON_FIELD(ShutdownReport, list_id,  "list-id",  Q_FIELD_TEXT),
    Q_JSON_FIELD(ShutdownReport, began_ms, "began-ms", Q_FIELD_INT),
    Q_JSON_FIELD(ShutdownReport, off_s,    "off",      Q_FIELD_INT, .absent = SHUTDOWN_UNSET),
    Q_JSON_FIELD(ShutdownReport, lines,    "lines",    Q_FIELD_INT),
    Q_JSON_FIELD(ShutdownReport, request,  "request",  REQUEST),
    Q_JSON_FIELD(ShutdownReport, vms,      "vms",      VMS),
    Q_JSON_FIELD(ShutdownReport, log,      "log",      Q_FIELD_RECORDS, Q_JSON_NESTED(Line, line_fields, line_free)),
    { 0 },
};

static const QJsonField record_fields[] = {
    Q_JSON_STORED(ShutdownRecord),
    Q_JSON_FIELD(ShutdownRecord, state,      "state",   Q_FIELD_ENUM, .words = record_words),
    Q_JSON_FIELD(ShutdownRecord, ha,         "ha",      Q_FIELD_STRING),
    Q_JSON_FIELD(ShutdownRecord, has_waited, "waited",  Q_FIELD_BOOL),
    Q_JSON_FIELD(ShutdownRecord, starter,    "starter", Q_FIELD_STRING),
    Q_JSON_FIELD(ShutdownRecord, off_s,      "off",     Q_FIELD_INT),
    Q_JSON_FIELD(ShutdownRecord, request,    "request", REQUEST),
    Q_JSON_FIELD(ShutdownRecord, vms,        "vms",     VMS),
    { 0 },
};

static const QJsonField node_fields[] = {
    Q_JSON_STORED(ShutdownNode),
    Q_JSON_FIELD(ShutdownNode, boot,     "boot",  Q_FIELD_STRING),
    Q_JSON_FIELD(ShutdownNode, is_plain, "plain", Q_FIELD_BOOL, .is_required = true),
    { 0 },
};
/* clang-format on */

/* ------------------------------------------------------------------ VMs */

static void
vm_clear(gpointer vm)
{
    q_json_fields_clear(vm_fields, vm);
}

static void
vm_unref(gpointer vm)
{
    g_rc_box_release_full(vm, vm_clear);
}

static ShutdownVm *
read_vm(GPtrArray *vms, JsonObject *object)
{
    ShutdownVm *vm = g_rc_box_new0(ShutdownVm);

    q_json_fields_read(vm_fields, object, vm);
    g_ptr_array_add(vms, vm);
    return vm;
}

/* Returns: (transfer full): @holder, which has @vms, as text */
static char *
format_with_vms(JsonObject *holder, const GPtrArray *vms)
{
    for (guint i = 0; i < vms->len; i++) {
        const ShutdownVm *vm = vms->pdata[i];

        if (vm->stored == NULL && vm->depends != NULL) { /* an HA resource always has it */
            json_object_set_int_member(q_json_object_at(q_json_array(holder, "vms"), i), "probe",
                                       vm->has_probe);
        }
    }
    return q_json_object_text(holder, Q_JSON_COMPACT);
}

GPtrArray *
shutdown_vms_new(void)
{
    return g_ptr_array_new_with_free_func(vm_unref);
}

ShutdownVm *
shutdown_vms_create(GPtrArray *vms, uint32_t vmid, const char *name, const char *node)
{
    ShutdownVm *vm = read_vm(vms, NULL);

    g_free(vm->name);
    g_free(vm->node);
    vm->vmid = vmid;
    vm->name = g_strdup(name);
    vm->node = g_strdup(node);
    return vm;
}

void
shutdown_vms_add(GPtrArray *vms, ShutdownVm *vm)
{
    g_ptr_array_add(vms, g_rc_box_acquire(vm));
}

void
shutdown_vms_add_all(GPtrArray *vms, const GPtrArray *others)
{
    for (guint i = 0; i < others->len; i++) {
        shutdown_vms_add(vms, others->pdata[i]);
    }
}

ShutdownVm *
shutdown_vm_find(const GPtrArray *vms, uint32_t vmid)
{
    for (guint i = 0; i < vms->len; i++) {
        ShutdownVm *vm = vms->pdata[i];

        if (vm->vmid == vmid) {
            return vm;
        }
    }
    return NULL;
}

bool
shutdown_vm_is_pending(const ShutdownVm *vm)
{
    return vm->state == SHUTDOWN_VM_WAITING || vm->state == SHUTDOWN_VM_STARTING;
}

/* ------------------------------------------------------------------ the request */

ShutdownRequest *
shutdown_request_new(const char *id, const char *user, int64_t now_s, int64_t timeout_s,
                     int64_t wait_s)
{
    ShutdownRequest *request = g_rc_box_new0(ShutdownRequest);

    *request = (ShutdownRequest){ .id = g_strdup(id),
                                  .user = g_strdup(user),
                                  .started_at_s = now_s,
                                  .timeout_s = timeout_s,
                                  .deadline_s = now_s + timeout_s,
                                  .wait_s = wait_s };
    return request;
}

ShutdownRequest *
shutdown_request_parse(const char *text)
{
    g_autofree ShutdownRequest *parsed = q_json_fields_parse(request_fields, text, sizeof *parsed);

    return parsed != NULL ? g_rc_box_dup(sizeof *parsed, parsed) : NULL;
}

char *
shutdown_request_format(const ShutdownRequest *request)
{
    return q_json_fields_text(request_fields, request);
}

ShutdownRequest *
shutdown_request_ref(ShutdownRequest *request)
{
    return g_rc_box_acquire(request);
}

static void
request_clear(gpointer request)
{
    q_json_fields_clear(request_fields, request);
}

void
shutdown_request_unref(ShutdownRequest *request)
{
    g_rc_box_release_full(request, request_clear);
}

int64_t
shutdown_request_time_ms(const ShutdownRequest *request, int percent)
{
    return request->deadline_ms - request->timeout_s * 10 * (100 - percent);
}

/* ------------------------------------------------------------------ a node's report */

static void
line_free(gpointer line)
{
    q_json_fields_free(line_fields, line);
}

ShutdownReport *
shutdown_report_parse(const char *text)
{
    return q_json_fields_parse(report_fields, text, sizeof(ShutdownReport));
}

ShutdownReport *
shutdown_report_from_list(JsonObject *list)
{
    g_autoptr(ShutdownReport) earlier = q_json_fields_new(report_fields, list, sizeof *earlier);
    ShutdownReport *report = q_json_fields_new(report_fields, NULL, sizeof *report);

    for (guint i = 0; i < earlier->vms->len; i++) {
        const ShutdownVm *vm = earlier->vms->pdata[i];
        g_autoptr(JsonObject) row = q_json_object_copy(vm->stored);

        for (int n = 1; n <= VM_FIELDS_OF_ONE_BOOT; n++) {
            json_object_remove_member(row, vm_fields[n].name);
        }
        read_vm(report->vms, row);
    }
    report->off_s = earlier->off_s;
    g_free(report->list_id);
    report->list_id = g_strdup(shutdown_goes_down(earlier) ? earlier->boot : earlier->list_id);
    return report;
}

JsonArray *
shutdown_report_log_json(const ShutdownReport *report)
{
    return q_json_fields_rows(line_fields, report->log);
}

char *
shutdown_report_format(const ShutdownReport *report)
{
    g_autoptr(JsonObject) object = q_json_fields_write(report_fields, report);

    return format_with_vms(object, report->vms);
}

void
shutdown_report_free(ShutdownReport *report)
{
    q_json_fields_free(report_fields, report);
}

void
shutdown_report_log(ShutdownReport *report, int64_t now_s, const char *text)
{
    const Line line = { ++report->lines, now_s, g_strdup(text) };

    g_ptr_array_add(report->log, g_memdup2(&line, sizeof line));
    if (report->log->len > LOG_MAX_LINES) {
        g_ptr_array_remove_index(report->log, 0);
    }
}

const char *
shutdown_report_phase_name(const ShutdownReport *report)
{
    return report->phase == SHUTDOWN_UNKNOWN_PHASE ? q_json_string(report->stored, "phase", "")
                                                   : phase_words[report->phase];
}

bool
shutdown_phase_is(const ShutdownReport *report, ShutdownPhase phase)
{
    return report != NULL && report->phase == phase;
}

bool
shutdown_goes_down(const ShutdownReport *report)
{
    return report != NULL && report->phase != SHUTDOWN_STARTING && report->phase != SHUTDOWN_DONE;
}

/* ------------------------------------------------------------------ the committed record */

static void
node_free(gpointer data)
{
    ShutdownNode *node = data;

    g_free(node->name);
    q_json_fields_free(node_fields, node);
}

static void
read_node(JsonObject *nodes, const char *name, JsonNode *entry, gpointer record)
{
    if (JSON_NODE_HOLDS_OBJECT(entry)) {
        ShutdownNode *node = shutdown_record_add_node(record, name, NULL, false);

        q_json_fields_read(node_fields, json_node_get_object(entry), node);
    }
}

ShutdownRecord *
shutdown_record_parse(const char *text)
{
    g_autoptr(JsonObject) object = text != NULL ? q_json_parse_object(text, -1, NULL) : NULL;
    JsonObject *nodes = object != NULL ? q_json_object(object, "nodes") : NULL;
    ShutdownRecord *record = q_json_fields_new(record_fields, object, sizeof *record);

    record->nodes = g_ptr_array_new_with_free_func(node_free);
    if (nodes != NULL) {
        json_object_foreach_member(nodes, read_node, record);
    }
    return record;
}

char *
shutdown_record_format(const ShutdownRecord *record)
{
    g_autoptr(JsonObject) object = q_json_fields_write(record_fields, record);
    JsonObject *nodes = json_object_new();

    for (guint i = 0; i < record->nodes->len; i++) {
        const ShutdownNode *node = record->nodes->pdata[i];

        json_object_set_object_member(nodes, node->name, q_json_fields_write(node_fields, node));
    }
    json_object_set_object_member(object, "nodes", nodes);
    return format_with_vms(object, record->vms);
}

void
shutdown_record_free(ShutdownRecord *record)
{
    g_ptr_array_unref(record->nodes);
    q_json_fields_free(record_fields, record);
}

bool
shutdown_record_is(const ShutdownRecord *record, ShutdownRecordState state)
{
    return record->request != NULL && *record->request->id != '\0' && record->state == state;
}

bool
shutdown_record_is_open(const ShutdownRecord *record)
{
    return shutdown_record_is(record, SHUTDOWN_RECORD_STOPPING)
           || shutdown_record_is(record, SHUTDOWN_RECORD_STARTING);
}

ShutdownNode *
shutdown_record_add_node(ShutdownRecord *record, const char *name, const char *boot, bool is_plain)
{
    ShutdownNode *node = g_new0(ShutdownNode, 1);

    *node = (ShutdownNode){ g_strdup(name), g_strdup(boot), is_plain };
    g_ptr_array_add(record->nodes, node);
    return node;
}

const ShutdownNode *
shutdown_record_node(const ShutdownRecord *record, const char *name)
{
    for (guint i = 0; i < record->nodes->len; i++) {
        const ShutdownNode *node = record->nodes->pdata[i];

        if (g_str_equal(node->name, name)) {
            return node;
        }
    }
    return NULL;
}

GPtrArray *
shutdown_record_vms(const ShutdownRecord *record, const char *node)
{
    GPtrArray *vms = shutdown_vms_new();

    for (guint i = 0; i < record->vms->len; i++) {
        ShutdownVm *vm = record->vms->pdata[i];

        if (g_str_equal(vm->node, node)) {
            shutdown_vms_add(vms, vm);
        }
    }
    return vms;
}
