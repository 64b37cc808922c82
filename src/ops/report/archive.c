#include "ops/report/archive.h"
#include <string.h>
#include "backup/config_archive.h"
#include "base/sorted.h"
#include "cfs/client/snapshot.h"
#include "ops/ha/files.h"
#include "ops/report/mask.h"
#include "ops/update/request.h"
#include "sys/clock.h"
#include "sys/version.h"

enum { LOG_LINES = 2000, TASKS = 200, FAILED_TASKS = 20, TASK_LOG_LINES = 5000 };

/* The rest of the journal has other programs' secrets, such as the commands given to sudo. */
static const char *const units[] = { "quorate-cfsd",      "quorate-crmd",   "quorate-lrmd",
                                     "quorate-watchdogd", "quorate-schedd", "quorate-netd",
                                     "quorate-apid",      "quorate-proxyd", "quorate-guests",
                                     "corosync" };

typedef struct {
    Ops *ops;
    const ReportMask *mask;
    GHashTable *files; /* of config_archive_new() */
    GString *missing;
    const char *node; /* that is being read */
    bool is_unreachable;
} Report;

/* @text: (transfer full): masked */
static void G_GNUC_PRINTF(3, 4)
    add_file(const Report *report, char *text, const char *name_format, ...)
{
    va_list arguments;

    va_start(arguments, name_format);
    g_autofree char *name = g_strdup_vprintf(name_format, arguments);
    va_end(arguments);
    g_hash_table_insert(report->files, g_strconcat(CONFIG_ARCHIVE_REPORT "/", name, NULL),
                        g_bytes_new_take(text, strlen(text)));
}

static void
note_missing(const Report *report, const char *what, const char *why)
{
    ops_warn(report->ops, "the report lacks %s: %s", what, why);
    g_string_append_printf(report->missing, "Missing: %s: %s\n", what, why);
}

/* Gets @path from the current node. After one request that it does not answer, it gets no more.
 * @parameters: (transfer full) (nullable). Returns: (transfer full) (nullable) */
static JsonNode *
request(Report *report, const char *path, JsonObject *parameters)
{
    g_autoptr(JsonObject) owned = parameters;
    g_autoptr(GError) error = NULL;

    if (report->is_unreachable) {
        return NULL;
    }
    JsonNode *response =
        update_get(report->ops, report->node, g_steal_pointer(&owned), &error, "%s", path);
    if (response == NULL) {
        report->is_unreachable = strcmp(report->node, report->ops->node) != 0
                                 && g_error_matches(error, Q_ERROR, Q_ERROR_UNREACHABLE);
        g_autofree char *what = g_strdup_printf(
            "%s%s", path, report->is_unreachable ? " and the rest of that node" : "");
        note_missing(report, what, error->message);
    }
    return response;
}

static JsonNode *
request_of_node(Report *report, const char *below, JsonObject *parameters)
{
    g_autofree char *path = g_strdup_printf("/nodes/%s/%s", report->node, below);

    return request(report, path, parameters);
}

/* @response: (transfer full) (nullable) */
static void
add_json(const Report *report, const char *directory, const char *name, JsonNode *response)
{
    g_autoptr(JsonNode) owned = response;
    g_autofree char *text = owned != NULL ? q_json_text(owned, Q_JSON_PRETTY) : NULL;

    if (text != NULL) {
        add_file(report, report_mask_log(report->mask, text), "%s/%s", directory, name);
    }
}

/* ------------------------------------------------------------------ one node */

/* @parameters: (transfer full) */
static void
add_journal(Report *report, const char *name, JsonObject *parameters)
{
    json_object_set_int_member(parameters, "lastentries", LOG_LINES);
    g_autoptr(JsonNode) response = request_of_node(report, "journal", parameters);
    JsonArray *lines = q_json_rows(response);
    g_autoptr(GString) text = g_string_new(NULL);

    /* The first and the last element are cursors. */
    for (guint i = 1; lines != NULL && i + 1 < json_array_get_length(lines); i++) {
        g_string_append_printf(text, "%s\n", q_json_string_at(lines, i));
    }
    if (text->len > 0) {
        add_file(report, report_mask_log(report->mask, text->str), "nodes/%s/logs/%s.log",
                 report->node, name);
    }
}

static void
add_task_log(Report *report, const char *upid)
{
    bool is_remote = strcmp(report->node, report->ops->node) != 0;
    g_autofree char *escaped = is_remote ? g_uri_escape_string(upid, ":", FALSE) : g_strdup(upid);
    g_autofree char *below = g_strdup_printf("tasks/%s/log", escaped);
    g_autoptr(JsonNode) response = request_of_node(report, below, q_json_with_int("limit", 0));
    JsonArray *rows = q_json_rows(response);
    guint count = rows != NULL ? json_array_get_length(rows) : 0;
    g_autoptr(GString) text = g_string_new(NULL);
    g_autofree char *name =
        g_strcanon(g_strdup(upid), G_CSET_A_2_Z G_CSET_a_2_z G_CSET_DIGITS, '-');

    for (guint i = count - MIN(count, TASK_LOG_LINES); i < count; i++) {
        g_string_append_printf(text, "%s\n",
                               q_json_string(json_array_get_object_element(rows, i), "t", ""));
    }
    if (rows != NULL) {
        add_file(report, report_mask_log(report->mask, text->str), "nodes/%s/tasks/%s.log",
                 report->node, name);
    }
}

static void
add_tasks(Report *report, const char *directory)
{
    JsonObject *recent = q_json_with_int("limit", TASKS);
    JsonObject *failed = q_json_with_int("limit", FAILED_TASKS);

    json_object_set_string_member(recent, "source", "all");
    json_object_set_int_member(failed, "errors", 1);
    add_json(report, directory, "tasks.json", request_of_node(report, "tasks", recent));
    g_autoptr(JsonNode) response = request_of_node(report, "tasks", failed);
    JsonArray *rows = q_json_rows(response);
    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonObject *task = json_array_get_object_element(rows, i);

        /* An update's custom command may contain a secret, and may print it. */
        if (strcmp(q_json_string(task, "type", ""), "rollingupdate") != 0) {
            add_task_log(report, q_json_string(task, "upid", ""));
        }
    }
}

static void
add_host_files(Report *report)
{
    g_autoptr(JsonNode) response = request_of_node(report, "host-files", NULL);
    JsonObject *files = response != NULL ? json_node_get_object(response) : NULL;
    g_autoptr(GList) names = files != NULL ? json_object_get_members(files) : NULL;

    for (const GList *name = names; name != NULL; name = name->next) {
        gsize length = 0;
        g_autofree guchar *data = g_base64_decode(q_json_string(files, name->data, ""), &length);
        g_autofree char *text = g_strndup((char *)data, length);

        if (length > 0) {
            add_file(report, report_mask_host_file(report->mask, text), "nodes/%s/%s", report->node,
                     (char *)name->data);
        }
    }
}

/* What can take long on a broken node comes last. */
static void
add_node(Report *report, const char *node)
{
    g_autofree char *directory = g_strconcat("nodes/", node, NULL);

    report->node = node;
    report->is_unreachable = false;
    ops_log(report->ops, "Reading %s", node);
    add_json(report, directory, "version.json", request_of_node(report, "version", NULL));
    for (size_t i = 0; i < G_N_ELEMENTS(units); i++) {
        add_journal(report, units[i], q_json_with_string("unit", units[i]));
    }
    add_journal(report, "kernel", q_json_with_int("kernel", 1));
    add_tasks(report, directory);
    add_host_files(report);
    g_autoptr(JsonNode) text = request_of_node(report, "report", NULL);
    if (text != NULL) { /* that node's /etc/pve may lack secrets that this one knows */
        add_file(report, report_mask_log(report->mask, json_node_get_string(text)), "%s/report.txt",
                 directory);
    }
}

/* ------------------------------------------------------------------ the cluster */

static void
add_cluster(Report *report, GHashTable *tree)
{
    g_autoptr(GPtrArray) paths = q_sorted_keys(tree);

    for (guint i = 0; i < paths->len; i++) {
        const char *path = paths->pdata[i];
        char *text = report_mask_config(report->mask, path, g_hash_table_lookup(tree, path));

        if (text != NULL) {
            add_file(report, text, "etc/pve/%s", path);
        }
    }
    report->node = report->ops->node;
    add_json(report, "cluster", "doctor.json", request(report, "/cluster/doctor", NULL));
    add_json(report, "cluster", "status.json", request(report, "/cluster/status", NULL));
    add_json(report, "cluster", "ha-history.json", request(report, "/cluster/ha/history", NULL));
}

static void
collect(Report *report, GHashTable *tree)
{
    Ops *ops = report->ops;
    g_autoptr(GPtrArray) nodes = tree != NULL ? ha_cluster_nodes(ops->cfs, NULL, NULL) : NULL;

    if (nodes == NULL) {
        add_node(report, ops->node);
        return;
    }
    add_cluster(report, tree);
    for (guint i = 0; i < nodes->len; i++) {
        add_node(report, nodes->pdata[i]);
    }
}

bool
report_archive_write(Ops *ops, const char *path, GError **error)
{
    g_autoptr(GDateTime) now = g_date_time_new_from_unix_local(q_clock_wall_s());
    g_autofree char *stamp = g_date_time_format(now, "%Y%m%d-%H%M%S");
    g_autofree char *standard = g_strdup_printf("quorate-report-%s-%s.tar.gz", ops->node, stamp);
    g_autofree char *target = g_canonicalize_filename(path != NULL ? path : standard, NULL);
    g_autoptr(GError) cause = NULL;

    if (!config_archive_check_target(target, error)) {
        return false;
    }
    CfsClient *cfs = ops_cfs(ops, &cause);
    g_autoptr(GHashTable) tree = cfs != NULL ? cfs_snapshot(cfs, NULL, &cause) : NULL;
    g_autoptr(ReportMask) mask = report_mask_new(tree);
    g_autoptr(GHashTable) files = config_archive_new();
    g_autoptr(GString) summary = g_string_new(NULL);
    g_autofree char *time = g_date_time_format_iso8601(now);
    Report report = { .ops = ops, .mask = mask, .files = files, .missing = summary };

    g_string_printf(summary, "Written on %s at %s by Quorate %s (commit %s).\n", ops->node, time,
                    q_version(), q_commit());
    if (tree == NULL) {
        note_missing(&report, "/etc/pve and the other nodes", cause->message);
        ops_warn(ops, "without /etc/pve, secrets in logs are recognized only by their form");
    }
    collect(&report, tree);
    add_file(&report, report_mask_log(mask, summary->str), "summary.txt");
    if (!config_archive_write_report(target, files, error)) {
        return false;
    }
    ops_log(ops,
            "Wrote '%s'. Passwords, keys and notes are masked or left out. It has names and "
            "addresses: read it before you publish it.",
            target);
    return true;
}
