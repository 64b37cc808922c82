#include "ops/shutdown/local.h"
#include <stdio.h>
#include <string.h>
#include "sys/clock.h"
#include "sys/log.h"
#include "sys/record.h"

enum { FILE_MAX_BYTES = 4 << 20, LOCK_WAIT_MS = 5000, LOG_MAX_LINES = 200 };

static GAsyncQueue *printed; /* a print handler has no user data */

JsonObject *
shutdown_file_read(const char *path)
{
    g_autofree char *text = q_file_read(path, FILE_MAX_BYTES, NULL, NULL);

    return text != NULL ? q_json_parse_object(text, -1, NULL) : NULL;
}

bool
shutdown_request_accept(JsonObject *request, GError **error)
{
    g_autoptr(QFileLock) lock = q_file_lock(SHUTDOWN_REQUEST_FILE ".lock", LOCK_WAIT_MS, error);
    g_autoptr(JsonObject) known = shutdown_file_read(SHUTDOWN_REQUEST_FILE);
    int64_t deadline_s = q_json_int(request, "deadline", 0);

    if (lock == NULL || (known != NULL && q_json_int(known, "deadline", 0) <= deadline_s)) {
        return lock != NULL;
    }
    int64_t left_ms = deadline_s * 1000 - q_clock_wall_ms();
    json_object_set_int_member(request, "deadline-ms",
                               q_clock_boot_ms()
                                   + MIN(left_ms, q_json_int(request, "timeout", 0) * 1000));
    g_autofree char *text = q_json_object_text(request, Q_JSON_COMPACT);
    return q_file_write_atomic(SHUTDOWN_REQUEST_FILE, text, strlen(text), 0600, error);
}

bool
shutdown_is_requested(void)
{
    return g_file_test(SHUTDOWN_REQUEST_FILE, G_FILE_TEST_EXISTS);
}

bool
shutdown_check_not_requested(GError **error)
{
    return !shutdown_is_requested()
           || q_set_error(error, Q_ERROR_BUSY, "the cluster is shutting down");
}

QFileLock *
shutdown_task_lock(int wait_ms, GError **error)
{
    return q_file_lock(Q_RUN_DIR "/cluster-shutdown.lock", wait_ms, error);
}

static void
on_print(const char *text)
{
    fputs(text, stdout);
    fflush(stdout);
    g_async_queue_push(printed, g_strchomp(g_utf8_make_valid(text, -1)));
}

static void
store_vms(gpointer data, gpointer unused)
{
    g_autofree char *text = data;
    g_autoptr(GError) error = NULL;

    if (!q_record_write_text(Q_RECORD_SHUTDOWN, SHUTDOWN_VMS_FILE, text, &error)) {
        g_print("WARN: cannot store the list of VMs; the cluster's list will be used: %s\n",
                error->message);
    }
}

void
shutdown_report_open(ShutdownReport *report)
{
    static const char *const of_one_boot[] = { "state",    "late",  "turn-ms", "up-ms",
                                               "retry-ms", "tries", "task",    "limit-ms" };

    printed = g_async_queue_new_full(g_free);
    g_set_print_handler(on_print);
    *report = (ShutdownReport){ .json = shutdown_file_read(SHUTDOWN_REPORT_FILE),
                                .vms = shutdown_vms_new(),
                                .stored_vms = G_MAXUINT,
                                .writer = g_thread_pool_new(store_vms, NULL, 1, FALSE, NULL) };
    if (report->json != NULL) {
        shutdown_vms_add(report->vms, report->json);
        return;
    }
    g_autoptr(JsonObject) stored = NULL;
    q_record_read(Q_RECORD_SHUTDOWN, SHUTDOWN_VMS_FILE, &stored, NULL);
    shutdown_vms_add(report->vms, stored);
    for (guint i = 0; i < report->vms->len; i++) {
        for (size_t n = 0; n < G_N_ELEMENTS(of_one_boot); n++) {
            json_object_remove_member(report->vms->pdata[i], of_one_boot[n]);
        }
    }
    report->json = json_object_new();
    if (stored != NULL) {
        q_json_set_optional(
            report->json, "list-id",
            q_json_string(stored, shutdown_goes_down(stored) ? "boot" : "list-id", NULL));
    }
    json_object_set_array_member(report->json, "log", json_array_new());
}

void
shutdown_report_close(ShutdownReport *report)
{
    g_thread_pool_free(report->writer, FALSE, TRUE);
    json_object_unref(report->json);
    g_ptr_array_unref(report->vms);
}

void
shutdown_report_set_phase(ShutdownReport *report, const char *phase)
{
    json_object_set_string_member(report->json, "phase", phase);
}

static void
collect_lines(JsonObject *json)
{
    JsonArray *log = q_json_array(json, "log");

    for (char *text; (text = g_async_queue_try_pop(printed)) != NULL; g_free(text)) {
        int64_t number = q_json_int(json, "lines", 0) + 1;
        JsonObject *line = q_json_with_int("n", number);

        json_object_set_int_member(json, "lines", number);
        json_object_set_int_member(line, "time", q_clock_wall_s());
        json_object_set_string_member(line, "text", text);
        json_array_add_object_element(log, line);
        if (json_array_get_length(log) > LOG_MAX_LINES) {
            json_array_remove_element(log, 0);
        }
    }
}

void
shutdown_report_publish(ShutdownReport *report, const ShutdownCluster *cluster)
{
    JsonObject *published = q_json_object(cluster->reports, cluster->node);
    g_autofree char *before =
        published != NULL ? q_json_object_text(published, Q_JSON_COMPACT) : NULL;
    g_autoptr(GError) error = NULL;

    collect_lines(report->json);
    shutdown_vms_put(report->vms, report->json);
    q_json_set_optional(report->json, "boot", q_json_string(cluster->boots, cluster->node, NULL));
    g_autofree char *text = q_json_object_text(report->json, Q_JSON_COMPACT);
    if (report->stored_vms != report->vms->len) {
        report->stored_vms = report->vms->len;
        g_thread_pool_push(report->writer, g_strdup(text), NULL);
    }
    if (g_strcmp0(text, before) != 0
        && ((cluster->cfs != NULL
             && !cfs_status_set(cluster->cfs, SHUTDOWN_REPORT_KEY, text, &error))
            || !q_file_write_atomic(SHUTDOWN_REPORT_FILE, text, strlen(text), 0600, &error))) {
        q_warn("cannot publish this node's progress; continuing: %s", error->message);
    }
}
