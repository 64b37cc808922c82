#include <string.h>
#include "api/ha/ha_priv.h"
#include "api/hidden_vms.h"
#include "api/index.h"
#include "api/notify/methods.h"
#include "backup/core/selection.h"
#include "notify/notify.h"
#include "notify/send.h"
#include "notify/store.h"
#include "replication/state/files.h"
#include "sys/clock.h"

static const ApiColumn name_columns[] = { { "name", API_STRING, .doc = "Name." }, { 0 } };

static const ApiMethod notify_index = {
    .verb = API_GET,
    .path = API_NOTIFY_PATH,
    .doc = "Index of the notification system.",
    .returns = API_ROWS,
    .columns = name_columns,
    .access = "all",
    .run = api_index_run,
};

static const ApiMethod endpoints_index = {
    .verb = API_GET,
    .path = API_NOTIFY_PATH "/endpoints",
    .doc = "List the types of notification targets.",
    .returns = API_ROWS,
    .columns = name_columns,
    .access = "all",
    .run = api_index_run,
};

/* ------------------------------------------------------------------ targets */

/* clang-format off */
static const ApiColumn targets_columns[] = {
    { "name",            API_STRING,  .doc = "Name." },
    { "type",            API_STRING,  .doc = "sendmail, smtp, gotify or webhook." },
    { "origin",          API_STRING,  .doc = "user-created, builtin or modified-builtin." },
    { "comment",         API_STRING,  .optional = true, .doc = "Free-form description." },
    { "disable",         API_BOOLEAN, .optional = true, .doc = "Whether it is disabled." },
    { "gets-fencing",    API_BOOLEAN, .optional = true, .doc = "Whether a matcher would send it a fence of this node now." },
    { "last-success",    API_INTEGER, .optional = true, .renderer = "timestamp", .doc = "When it last accepted a notification or a test." },
    { "last-error",      API_STRING,  .optional = true, .doc = "Why the last attempt failed; absent if it succeeded." },
    { "last-error-time", API_INTEGER, .optional = true, .renderer = "timestamp", .doc = "When that was." },
    { 0 },
};
/* clang-format on */

static void
copy_member(JsonObject *row, JsonObject *from, const char *name)
{
    if (from != NULL && json_object_has_member(from, name)) {
        json_object_set_member(row, name, json_object_dup_member(from, name));
    }
}

static JsonObject *
target_row(const NotifyConfig *config, const NotifyLedger *ledger, const QSection *target)
{
    g_autoptr(JsonObject) options = notify_config_row(config, target);
    JsonObject *results = q_json_object(ledger->targets, q_section_id(target));
    JsonObject *row = json_object_new();

    json_object_set_string_member(row, "name", q_section_id(target));
    json_object_set_string_member(row, "type", q_section_type(target));
    json_object_set_string_member(row, "origin", notify_config_origin(config, target));
    copy_member(row, options, "comment");
    copy_member(row, options, "disable");
    copy_member(row, results, "last-success");
    copy_member(row, results, "last-error");
    copy_member(row, results, "last-error-time");
    return row;
}

static JsonNode *
targets_run(ApiCall *call, const void *data, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(NotifyConfigFile) file = cfs != NULL ? notify_config_file_read(cfs, error) : NULL;
    g_autoptr(NotifyLedger) ledger = file != NULL ? notify_ledger_read(cfs, NULL, error) : NULL;

    if (ledger == NULL) {
        return NULL;
    }
    g_autoptr(GPtrArray) targets = notify_config_sections(file->config, NOTIFY_TARGET_TYPES);
    g_autoptr(NotifyEvent) fence = notify_event_new("fencing", call->node, NOTIFY_ERROR, "", "");
    g_autoptr(GTimeZone) zone = g_time_zone_new_local();
    fence->time_ms = q_clock_wall_ms();
    g_auto(GStrv) routed = notify_config_route(file->config, fence, zone, NULL);
    JsonArray *rows = json_array_new();
    for (guint i = 0; i < targets->len; i++) {
        JsonObject *row = target_row(file->config, ledger, targets->pdata[i]);

        json_object_set_int_member(
            row, "gets-fencing",
            g_strv_contains((const char *const *)routed, q_section_id(targets->pdata[i])));
        json_array_add_object_element(rows, row);
    }
    return q_json_node_array(rows);
}

static const ApiMethod targets_list = {
    .verb = API_GET,
    .path = API_NOTIFY_PATH "/targets",
    .doc = "List the notification targets of all types, with their last results.",
    .returns = API_ROWS,
    .columns = targets_columns,
    .access = API_NOTIFY_MAY_USE,
    .as_root = true,
    .run = targets_run,
};

typedef struct {
    char *name;
} TestArgs;

static const ApiParam test_params[] = {
    API_PARAM(TestArgs, name, API_STRING, .format = "pve-configid", .doc = "Name of the target."),
    { 0 },
};

static JsonNode *
test_run(ApiCall *call, const void *data, GError **error)
{
    const TestArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(NotifyContext) context = cfs != NULL ? notify_context_read(cfs, error) : NULL;
    g_autoptr(GError) failure = NULL, unrecorded = NULL;

    if (context == NULL
        || notify_config_find(context->config, NOTIFY_TARGET_TYPES, args->name, error) == NULL) {
        return NULL;
    }
    g_autofree char *message =
        g_strdup_printf("This is a test of the notification target '%s'.\n", args->name);
    g_autoptr(NotifyEvent) event =
        notify_event_new(NULL, NULL, NOTIFY_INFO, "Test notification", message);
    notify_stamp(event);
    g_autoptr(JsonObject) request = notify_request_new(context, args->name, event, &failure);
    bool sent = request != NULL && notify_send(request, &failure);
    if (!notify_store_record_test(cfs, context, args->name, sent ? NULL : failure->message,
                                  &unrecorded)) {
        api_warn(call, "cannot record the result of the test: %s", unrecorded->message);
    }
    if (!sent) {
        q_wrap_error(error, failure, Q_ERROR_IO,
                     "cannot send a test notification to target '%s': %s", args->name,
                     failure->message);
        return NULL;
    }
    return q_json_node_null();
}

static const ApiMethod targets_test = {
    .verb = API_POST,
    .path = API_NOTIFY_PATH "/targets/{name}/test",
    .doc = "Send a test notification to a target now, bypassing the matchers and the queue.",
    .params = test_params,
    .access = API_NOTIFY_MAY_USE,
    .as_root = true,
    .run = test_run,
};

/* ------------------------------------------------------------------ history */

/* clang-format off */
static const ApiColumn history_columns[] = {
    { "time",     API_INTEGER, .renderer = "timestamp", .doc = "When the event happened." },
    { "severity", API_STRING,  .doc = "info, notice, warning, error or unknown." },
    { "type",     API_STRING,  .doc = "Type of the event." },
    { "title",    API_STRING,  .doc = "Title." },
    { "targets",  API_ANY,     .doc = "For each target: name, state (pending, sent, failed), attempts, and time and error of the last attempt." },
    { "fields",   API_ANY,     .doc = "The fields that matchers test." },
    { "id",       API_STRING,  .doc = "ID of the event." },
    { 0 },
};
/* clang-format on */

static JsonNode *
history_run(ApiCall *call, const void *data, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(NotifyLedger) ledger = cfs != NULL ? notify_ledger_read(cfs, NULL, error) : NULL;

    if (ledger == NULL) {
        return NULL;
    }
    JsonArray *rows = json_array_new();
    for (guint i = ledger->entries->len; i-- > 0;) {
        json_array_add_object_element(rows, notify_entry_row(ledger->entries->pdata[i]));
    }
    return q_json_node_array(rows);
}

static const ApiMethod history = {
    .verb = API_GET,
    .path = API_NOTIFY_PATH "/history",
    .doc = "List the pending events and the last 500 finished ones, newest first, with the result "
           "for each target.",
    .returns = API_ROWS,
    .columns = history_columns,
    .access = API_NOTIFY_MAY_USE,
    .as_root = true,
    .run = history_run,
};

/* ------------------------------------------------------------------ what matchers can test */

static JsonNode *
fields_run(ApiCall *call, const void *data, GError **error)
{
    static const char *const names[] = { "type",  "hostname", "job-id", "vmid",
                                         "state", "storage",  "link",   "filename" };
    JsonArray *rows = json_array_new();

    for (size_t i = 0; i < G_N_ELEMENTS(names); i++) {
        JsonObject *row = json_object_new();

        json_object_set_string_member(row, "name", names[i]);
        json_array_add_object_element(rows, row);
    }
    return q_json_node_array(rows);
}

static const ApiMethod fields = {
    .verb = API_GET,
    .path = API_NOTIFY_PATH "/matcher-fields",
    .doc = "List the fields that events can have.",
    .returns = API_ROWS,
    .columns = name_columns,
    .access = API_NOTIFY_MAY_READ,
    .run = fields_run,
};

static const ApiColumn values_columns[] = {
    { "field", API_STRING, .doc = "Name of the field." },
    { "value", API_STRING, .doc = "A value that it can have." },
    { "comment", API_STRING, .optional = true, .doc = "Comment of the job." },
    { 0 },
};

static void
add_value(JsonArray *rows, const char *field, const char *value, const char *comment)
{
    JsonObject *row = json_object_new();

    json_object_set_string_member(row, "field", field);
    json_object_set_string_member(row, "value", value);
    if (comment != NULL) {
        json_object_set_string_member(row, "comment", comment);
    }
    json_array_add_object_element(rows, row);
}

static bool
add_backup_jobs(ApiCall *call, CfsClient *cfs, JsonArray *rows, GError **error)
{
    g_autofree char *text = notify_store_read(cfs, BACKUP_JOBS_FILE, NULL, error);
    g_autoptr(QSectionConfig) jobs = q_section_config_parse(text);
    const GPtrArray *sections = q_section_config_sections(jobs);
    g_autoptr(VmFilter) vms = api_vm_filter(call);

    for (guint i = 0; i < sections->len && api_may(call, "/", "Sys.Audit"); i++) {
        const QSection *job = sections->pdata[i];
        bool has_hidden_vm =
            vms != NULL && vm_filter_find(vms, "vmid", q_section_get(job, "vmid", "")) != 0;
        const char *comment = has_hidden_vm ? NULL : q_section_get(job, "comment", NULL);
        g_autofree char *plain = comment != NULL ? g_uri_unescape_string(comment, NULL) : NULL;

        if (strcmp(q_section_type(job), "vzdump") == 0) {
            add_value(rows, "job-id", q_section_id(job),
                      plain != NULL && g_utf8_validate(plain, -1, NULL) ? plain : comment);
        }
    }
    return text != NULL;
}

static bool
add_replication_jobs(ApiCall *call, CfsClient *cfs, JsonArray *rows, GError **error)
{
    g_autoptr(GPtrArray) jobs = replication_read_jobs(cfs, error);

    for (guint i = 0; jobs != NULL && i < jobs->len; i++) {
        const ReplicationJob *job = jobs->pdata[i];
        g_autofree char *path = g_strdup_printf("/vms/%u", job->vmid);

        if (api_may(call, path, "VM.Audit")) {
            add_value(rows, "job-id", job->id, job->comment);
        }
    }
    return jobs != NULL;
}

static JsonNode *
values_run(ApiCall *call, const void *data, GError **error)
{
    static const char *const types[] = {
        "fencing",      "replication",    "vzdump",       "ha-recovered",   "ha-error",
        "ha-held",      "quorum",         "storage",      "link",           "redundancy",
        "replica-age",  "certificate",    "node-down",    "node-condition", "vm-paused",
        "vm-crashed",   "rolling-update", "replica-sync", "vm-locked",      "backup-age",
        "disk-corrupt", "disk-fault",     "summary",      "vm-down"
    };
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(GPtrArray) nodes = cfs != NULL ? ha_cluster_nodes(cfs, NULL, error) : NULL;
    g_autoptr(JsonArray) rows = json_array_new();

    if (nodes == NULL) {
        return NULL;
    }
    for (size_t i = 0; i < G_N_ELEMENTS(types); i++) {
        add_value(rows, "type", types[i], NULL);
    }
    add_value(rows, "state", "begin", NULL);
    add_value(rows, "state", "end", NULL);
    for (guint i = 0; i < nodes->len; i++) {
        add_value(rows, "hostname", nodes->pdata[i], NULL);
    }
    if (!add_backup_jobs(call, cfs, rows, error) || !add_replication_jobs(call, cfs, rows, error)) {
        return NULL;
    }
    return q_json_node_array(g_steal_pointer(&rows));
}

static const ApiMethod field_values = {
    .verb = API_GET,
    .path = API_NOTIFY_PATH "/matcher-field-values",
    .doc = "List known values of the fields: event types, nodes, and the jobs that the caller may "
           "see.",
    .returns = API_ROWS,
    .columns = values_columns,
    .access = API_NOTIFY_MAY_READ,
    .as_root = true,
    .run = values_run,
};

const ApiMethod *const api_notify_targets_methods[] = {
    &notify_index, &endpoints_index, &targets_list, &targets_test,
    &history,      &fields,          &field_values, NULL,
};
