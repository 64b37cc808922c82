#include "guest/disk/copy_job.h"
#include <string.h>
#include "guest/qemu/mirror.h"
#include "sys/clock.h"
#include "sys/progress.h"
#include "sys/space.h"
#include "sys/stop.h"

enum { POLL_FIRST_MS = 1, POLL_MAX_MS = 200, LOG_MS = 5000 };

#define GIB 1073741824.0

bool
copy_log_progress(uint64_t done_bytes, uint64_t total_bytes, gpointer data)
{
    CopyLog *log = data;
    double done = (double)done_bytes, total = (double)total_bytes;

    if (q_clock_mono_ms() - log->logged_ms >= LOG_MS) {
        log->logged_ms = q_clock_mono_ms();
        guest_say(log->call, "%s: transferred %.1f GiB of %.1f GiB (%.2f%%)", log->what, done / GIB,
                  total / GIB, total > 0 ? 100.0 * done / total : 100.0);
    }
    return true;
}

char *
copy_job_id(const char *key)
{
    return g_strdup_printf("mirror-%s", key);
}

bool
copy_job_find(const GuestCall *call, const char *key, JsonObject **job, GError **error)
{
    g_autofree char *id = copy_job_id(key);
    g_autoptr(Qmp) qmp = qmp_connect(call->vmid, COPY_MONITOR_MS, error);
    g_autoptr(GPtrArray) jobs = qmp != NULL ? mirror_list(qmp, id, error) : NULL;

    *job = jobs != NULL && jobs->len > 0 ? json_object_ref(jobs->pdata[0]) : NULL;
    return jobs != NULL;
}

/* A job reports nothing while it zeroes the target and reads the source's tables. */
static uint64_t
preparation_progress(const GuestCall *call, const char *target)
{
    g_autoptr(Qmp) qmp = qmp_connect(call->vmid, COPY_MONITOR_MS, NULL);

    if (qmp == NULL) {
        return 0;
    }
    JsonObject *arguments = json_object_new();
    json_object_set_boolean_member(arguments, "query-nodes", TRUE);
    g_autoptr(JsonNode) stats =
        qmp_command(qmp, "query-blockstats", arguments, QMP_COMMAND_MS, NULL);
    JsonArray *rows = q_json_rows(stats);
    uint64_t count = qmp_progress(qmp);
    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);

        if (strcmp(q_json_string(row, "node-name", ""), target) == 0) {
            count += (uint64_t)q_json_int(q_json_object(row, "stats"), "wr_highest_offset", 0);
        }
    }
    return count;
}

static bool
is_done(JsonObject *job)
{
    return strcmp(q_json_string(job, "type", ""), "backup") == 0
               ? strcmp(q_json_string(job, "status", ""), "concluded") == 0
               : mirror_is_ready(job);
}

bool
copy_job_wait(const GuestCall *call, const char *key, JsonObject *target, int stall_ms,
              int64_t *total_bytes, GError **error)
{
    JsonObject *file = q_json_object(target, "file");
    const char *path = file != NULL ? q_json_string(file, "filename", NULL) : NULL;
    g_autofree char *what = g_strdup_printf("drive-%s", key);
    QProgress progress = q_progress_start(stall_ms);
    CopyLog log = { call, what, q_clock_mono_ms() };

    for (int poll_ms = POLL_FIRST_MS;; poll_ms = MIN(poll_ms + poll_ms / 4 + 1, POLL_MAX_MS)) {
        g_autoptr(JsonObject) job = NULL;

        if (!copy_job_find(call, key, &job, error)) {
            return false;
        }
        if (job == NULL || mirror_failure(job) != NULL) {
            return q_set_error(error, Q_ERROR_IO, "%s: the copy failed: %s", key,
                               job != NULL ? mirror_failure_text(job) : "it ended prematurely");
        }
        int64_t done = q_json_int(job, "offset", 0), all = q_json_int(job, "len", 0);
        if (total_bytes != NULL) {
            *total_bytes = all;
        }
        if (is_done(job)) {
            return true;
        }
        if (!q_space_check(path, 1, (uint64_t)MAX(all - done, 0), error)) {
            return q_prefix_error(error, "%s: ", key);
        }
        if (q_stop_take()) {
            return q_set_error(error, Q_ERROR_BUSY, "interrupted by signal");
        }
        uint64_t count = all > 0 || poll_ms < POLL_MAX_MS
                             ? (uint64_t)done
                             : preparation_progress(call, q_json_string(target, "node-name", ""));
        if (q_progress_is_stalled(&progress, count)) {
            return q_set_error(error, Q_ERROR_TIMEOUT, "%s: nothing was copied for %d s", key,
                               stall_ms / 1000);
        }
        copy_log_progress((uint64_t)done, (uint64_t)all, &log);
        g_usleep(poll_ms * 1000UL);
    }
}
