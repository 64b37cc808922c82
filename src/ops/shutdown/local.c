#include "ops/shutdown/local.h"
#include <stdio.h>
#include <string.h>
#include "sys/clock.h"
#include "sys/log.h"
#include "sys/record.h"

enum { FILE_MAX_BYTES = 4 << 20, LOCK_WAIT_MS = 5000 };

static GAsyncQueue *printed; /* a print handler has no user data */

ShutdownRequest *
shutdown_request_read(void)
{
    g_autofree char *text = q_file_read(SHUTDOWN_REQUEST_FILE, FILE_MAX_BYTES, NULL, NULL);

    return shutdown_request_parse(text);
}

ShutdownReport *
shutdown_report_read(void)
{
    g_autofree char *text = q_file_read(SHUTDOWN_REPORT_FILE, FILE_MAX_BYTES, NULL, NULL);

    return shutdown_report_parse(text);
}

bool
shutdown_request_accept(const ShutdownView *view, ShutdownRequest *request, GError **error)
{
    g_autoptr(QFileLock) lock = q_file_lock(SHUTDOWN_REQUEST_FILE ".lock", LOCK_WAIT_MS, error);
    g_autoptr(ShutdownRequest) known = shutdown_request_read();

    if (lock == NULL || !shutdown_replaces(view, request, known)) {
        return lock != NULL;
    }
    int64_t left_ms = request->deadline_s * 1000 - q_clock_wall_ms();
    request->deadline_ms = q_clock_boot_ms() + MIN(left_ms, request->timeout_s * 1000);
    g_autofree char *text = shutdown_request_format(request);
    return q_file_write_atomic(SHUTDOWN_REQUEST_FILE, text, strlen(text), 0600, error);
}

bool
shutdown_is_requested(void)
{
    return g_file_test(SHUTDOWN_REQUEST_FILE, G_FILE_TEST_EXISTS);
}

static ShutdownReport *
read_list(void)
{
    g_autoptr(JsonObject) list = NULL;

    q_record_read(Q_RECORD_SHUTDOWN, SHUTDOWN_VMS_FILE, &list, NULL);
    return shutdown_report_from_list(list);
}

int64_t
shutdown_last_off_s(void)
{
    g_autoptr(ShutdownReport) list = shutdown_is_requested() ? NULL : read_list();

    return list != NULL && list->off_s <= q_clock_wall_s() ? list->off_s : 0;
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
shutdown_reporter_open(ShutdownReporter *reporter)
{
    printed = g_async_queue_new_full(g_free);
    g_set_print_handler(on_print);
    *reporter = (ShutdownReporter){ .report = shutdown_report_read(),
                                    .stored_vms = G_MAXUINT,
                                    .writer = g_thread_pool_new(store_vms, NULL, 1, FALSE, NULL) };
    if (reporter->report == NULL) {
        reporter->report = read_list();
    }
}

void
shutdown_reporter_close(ShutdownReporter *reporter)
{
    g_thread_pool_free(reporter->writer, FALSE, TRUE);
    shutdown_report_free(reporter->report);
}

void
shutdown_reporter_publish(ShutdownReporter *reporter, const ShutdownCluster *cluster)
{
    ShutdownReport *report = reporter->report;
    const ShutdownReport *published = shutdown_report_of(cluster->view, cluster->view->node);
    g_autofree char *before = published != NULL ? shutdown_report_format(published) : NULL;
    char *boot = g_strdup(shutdown_boot_of(cluster->view, cluster->view->node, report->boot));
    g_autoptr(GError) error = NULL;

    for (char *line; (line = g_async_queue_try_pop(printed)) != NULL; g_free(line)) {
        shutdown_report_log(report, q_clock_wall_s(), line);
    }
    g_free(report->boot);
    report->boot = boot;
    g_autofree char *text = shutdown_report_format(report);
    if (reporter->stored_vms != report->vms->len || report->phase == SHUTDOWN_OFF) {
        reporter->stored_vms = report->vms->len;
        g_thread_pool_push(reporter->writer, g_strdup(text), NULL);
    }
    if (g_strcmp0(text, before) != 0
        && ((cluster->cfs != NULL
             && !cfs_status_set(cluster->cfs, SHUTDOWN_REPORT_KEY, text, &error))
            || !q_file_write_atomic(SHUTDOWN_REPORT_FILE, text, strlen(text), 0600, &error))) {
        q_warn("cannot publish this node's progress; continuing: %s", error->message);
    }
}
