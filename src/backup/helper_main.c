#include <signal.h>
#include <string.h>
#include <unistd.h>
#include "backup/helper_priv.h"
#include "backup/queue.h"
#include "backup/restic/steps.h"
#include "storage/config/remembered.h"
#include "storage/files/open_volume.h"
#include "sys/fd.h"
#include "sys/file.h"

enum { REQUEST_MAX_BYTES = 64 * 1024 * 1024, REPORT_US = 250 * 1000 };

static const struct {
    const char *name;
    bool (*run)(Helper *helper, GError **error);
    bool (*run_restic)(Helper *helper, GError **error);
} steps[] = {
    { "prepare", target_prepare, restic_step_prepare },
    { "write", write_archive, write_archive },
    { "commit", target_commit, restic_step_commit },
    { "finish", target_finish, restic_step_finish },
};

static GMutex output_lock; /* of standard output */

/* @message: (transfer full). Returns: false if the worker has exited */
static bool
send_message(JsonObject *message)
{
    g_autofree char *text = q_json_object_text(message, Q_JSON_COMPACT);
    g_autofree char *line = g_strconcat(text, "\n", NULL);

    json_object_unref(message);
    g_mutex_lock(&output_lock);
    bool sent = q_write_all(STDOUT_FILENO, line, strlen(line));
    g_mutex_unlock(&output_lock);
    return sent;
}

static JsonObject *
text_message(const char *name, const char *text)
{
    g_autofree char *valid = g_utf8_make_valid(text, -1);

    return q_json_with_string(name, valid);
}

void
helper_log(const char *level, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    g_autofree char *text = g_strdup_vprintf(format, args);
    va_end(args);
    send_message(text_message(level, text));
}

/* Nobody is left to publish or delete the partial archive. */
static void
discard_partial(const Helper *helper)
{
    const char *partial = q_json_string(helper->request, "partial", NULL);
    g_autoptr(Files) files =
        partial != NULL ? target_open(helper->request, false, NULL, NULL) : NULL;

    if (files != NULL) {
        files_remove(files, partial);
    }
}

static bool
send_progress(Helper *helper)
{
    JsonObject *message = json_object_new();
    uint64_t done = helper->done_bytes;

    json_object_set_int_member(message, "done", (int64_t)done);
    json_object_set_int_member(message, "total", (int64_t)helper->total_bytes);
    json_object_set_int_member(message, "activity",
                               (int64_t)(done + helper->written_bytes + helper->ticks));
    return send_message(message);
}

static gpointer
report_progress(gpointer helper)
{
    while (send_progress(helper)) {
        g_usleep(REPORT_US);
    }
    discard_partial(helper);
    if (restic_steps_apply(helper)) {
        restic_step_finish(helper, NULL);
    }
    _exit(1);
}

static bool
run_step(Helper *helper, GError **error)
{
    const char *step = q_json_string(helper->request, "step", "");

    storage_remember_config(q_json_string(helper->request, "known-storages", NULL));
    for (size_t i = 0; i < G_N_ELEMENTS(steps); i++) {
        if (strcmp(steps[i].name, step) == 0) {
            g_thread_unref(backup_thread_new("report", report_progress, helper));
            return (restic_steps_apply(helper) ? steps[i].run_restic : steps[i].run)(helper, error);
        }
    }
    return q_set_error(error, Q_ERROR_INVALID, "backup-helper is started by vzdump, not by hand");
}

int
backup_helper_main(void)
{
    static Helper helper; /* the reporting thread lasts as long as the process */
    g_autoptr(GError) error = NULL;
    size_t length = 0;
    g_autofree char *text = q_file_read("/dev/stdin", REQUEST_MAX_BYTES, &length, &error);

    signal(SIGPIPE, SIG_IGN);
    files_set_nfs_timeout(2 * BACKUP_STALL_MS); /* the worker decides when the target has hung */
    helper.request = text != NULL ? q_json_parse_object(text, (gssize)length, &error) : NULL;
    helper.vmid = helper.request != NULL ? (uint32_t)q_json_int(helper.request, "vmid", 0) : 0;
    helper.result = json_object_new();
    if (helper.request == NULL || !run_step(&helper, &error)) {
        JsonObject *message = text_message("error", error->message);

        json_object_set_boolean_member(message, "full", error->code == Q_ERROR_FULL);
        send_message(message);
    } else {
        JsonObject *message = json_object_new();

        json_object_set_object_member(message, "result", helper.result);
        if (send_progress(&helper) && send_message(message)) {
            return 0;
        }
    }
    if (helper.request != NULL) {
        discard_partial(&helper);
    }
    return 1;
}
