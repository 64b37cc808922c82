#include "backup/report.h"
#include <netdb.h>
#include <string.h>
#include "backup/core/progress.h"
#include "backup/options.h"
#include "base/section_config.h"
#include "notify/notify.h"
#include "sys/log.h"
#include "sys/process.h"

static char *
qualified_name(const char *node)
{
    struct addrinfo hints = { .ai_flags = AI_CANONNAME }, *found = NULL;

    if (getaddrinfo(node, NULL, &hints, &found) != 0) {
        return g_strdup(node);
    }
    char *name = g_strdup(found->ai_canonname != NULL ? found->ai_canonname : node);
    freeaddrinfo(found);
    return name;
}

static void
append_table(GString *body, GPtrArray *results)
{
    static const char row[] = "%-10s %-24s %-7s %-9s %10s  %s\n";
    uint64_t size_bytes = 0;
    int64_t duration_s = 0;

    g_string_append_printf(body, row, "VMID", "Name", "Status", "Time", "Size", "Filename");
    for (guint i = 0; i < results->len; i++) {
        const BackupResult *result = results->pdata[i];
        g_autofree char *vmid = g_strdup_printf("%u", result->vmid);
        g_autofree char *time = backup_duration_text(result->duration_s);
        g_autofree char *size = backup_size_text(result->size_bytes);

        g_string_append_printf(body, row, vmid, result->name != NULL ? result->name : "-",
                               result->failure != NULL ? "err" : "ok", time, size,
                               result->failure != NULL ? result->failure
                               : result->path != NULL  ? result->path
                                                       : "-");
        size_bytes += result->size_bytes;
        duration_s += result->duration_s;
    }
    g_autofree char *time = backup_duration_text(duration_s), *size = backup_size_text(size_bytes);
    g_string_append_printf(body, "\nTotal running time: %s\nTotal size: %s\n", time, size);
}

static char *
body_of(const BackupReport *report)
{
    GString *body = g_string_new(NULL);

    if (report->failure != NULL) {
        g_string_append_printf(body, "%s\n\n", report->failure);
    }
    if (report->results != NULL && report->results->len > 0) {
        append_table(body, report->results);
    }
    if (report->log != NULL) {
        g_string_append_printf(body, "\nLog:\n%s", report->log);
    }
    return g_string_free(body, FALSE);
}

static bool
has_failed(const BackupReport *report)
{
    bool failed = report->failure != NULL;

    for (guint i = 0; report->results != NULL && i < report->results->len; i++) {
        failed = failed || ((BackupResult *)report->results->pdata[i])->failure != NULL;
    }
    return failed;
}

bool
backup_report_submit(const BackupReport *report, GError **error)
{
    g_auto(GStrv) mailto = backup_options_mailto(report->options);
    bool failed = has_failed(report);

    if (mailto != NULL
        && (*mailto == NULL
            || (!failed
                && strcmp(backup_option(report->options, "mailnotification"), "failure") == 0))) {
        return true;
    }
    g_autofree char *host = qualified_name(report->node), *body = body_of(report);
    g_autofree char *title = g_strdup_printf("vzdump backup status (%s): backup %s", host,
                                             failed ? "failed" : "successful");
    g_autoptr(NotifyEvent) event =
        notify_event_new("vzdump", report->node, failed ? NOTIFY_ERROR : NOTIFY_INFO, title, body);
    g_autoptr(GString) vms = g_string_new(nullptr);

    for (guint i = 0; report->results != nullptr && i < report->results->len; i++) {
        g_string_append_printf(vms, "%s%u", i > 0 ? "," : "",
                               ((BackupResult *)report->results->pdata[i])->vmid);
    }
    notify_event_set_field(event, "vms", vms->len > 0 ? vms->str : nullptr);
    notify_event_set_field(event, "job-id", report->job_id);
    event->mailto = g_steal_pointer(&mailto);
    return notify_submit(event, error);
}

void
backup_report_failure(const char *job_id, GHashTable *options, const char *failure)
{
    g_autofree char *node = q_node_name();
    BackupReport report = {
        .node = node, .job_id = job_id, .options = options, .failure = failure
    };
    g_autoptr(GError) error = NULL;

    if (!backup_report_submit(&report, &error)) {
        q_warn("cannot queue the notification: %s", error->message);
    }
}
