#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>
#include "backup/core/progress.h"
#include "backup/helper.h"
#include "storage/config/remembered.h"
#include "storage/files/open_volume.h"
#include "sys/clock.h"
#include "sys/progress.h"
#include "sys/fd.h"

enum { POLL_MS = 200, EXIT_WAIT_MS = 500, EXIT_POLL_US = 1000 };

typedef struct {
    const BackupWatch *watch;
    GPid pid;
    int fd;
    GString *input; /* not yet a complete line */
    BackupProgress progress;
    uint64_t activity; /* as the helper has last reported it */
    JsonObject *result;
} Call;

static bool
spawn(Call *call, JsonObject *request, GError **error)
{
    static const char *const argv[] = { "/proc/self/exe", "quorate", "backup-helper", NULL };
    g_autofree char *text = q_json_object_text(request, Q_JSON_COMPACT);
    g_autoptr(GError) cause = NULL;
    int input = memfd_create("backup-request", MFD_CLOEXEC);

    if (input < 0 || !q_write_all(input, text, strlen(text))) {
        q_set_error_errno(&cause, errno, "cannot store its request");
    } else {
        g_spawn_async_with_pipes_and_fds(
            NULL, argv, NULL, G_SPAWN_DO_NOT_REAP_CHILD | G_SPAWN_FILE_AND_ARGV_ZERO, NULL, NULL,
            input, -1, -1, NULL, NULL, 0, &call->pid, NULL, &call->fd, NULL, &cause);
    }
    if (input >= 0) {
        close(input);
    }
    return cause == NULL
           || q_wrap_error(error, cause, Q_ERROR_IO, "cannot start the backup helper: %s",
                           cause->message);
}

static void
note_progress(Call *call, JsonObject *message)
{
    int64_t now_ms = q_clock_mono_ms();

    call->activity = (uint64_t)q_json_int(message, "activity", 0);
    call->progress.total_bytes = (uint64_t)q_json_int(message, "total", 0);
    g_autofree char *line =
        backup_progress_line(&call->progress, (uint64_t)q_json_int(message, "done", 0), now_ms);
    if (line != NULL) {
        backup_log_progress(call->watch->log, line);
    }
}

static bool
handle_message(Call *call, const char *line, size_t length, GError **error)
{
    g_autoptr(JsonObject) message = q_json_parse_object(line, (gssize)length, error);

    if (message == NULL) {
        return q_prefix_error(error, "the backup helper's output: ");
    }
    if (json_object_has_member(message, "error")) {
        if (call->watch->is_full != NULL) {
            *call->watch->is_full = q_json_bool(message, "full", false);
        }
        return q_set_error(error, Q_ERROR_IO, "%s", q_json_string(message, "error", ""));
    }
    if (q_json_object(message, "result") != NULL) {
        call->result = json_object_ref(q_json_object(message, "result"));
    } else if (json_object_has_member(message, "info")) {
        backup_info(call->watch->log, "%s", q_json_string(message, "info", ""));
    } else if (json_object_has_member(message, "warn")) {
        backup_warn(call->watch->log, "%s", q_json_string(message, "warn", ""));
    } else {
        note_progress(call, message);
    }
    return true;
}

static bool
receive(Call *call, GError **error)
{
    char buffer[4096];

    if (poll(&(struct pollfd){ .fd = call->fd, .events = POLLIN }, 1, POLL_MS) <= 0) {
        return true;
    }
    ssize_t got = read(call->fd, buffer, sizeof buffer);
    if (got <= 0) {
        return (got < 0 && errno == EINTR)
               || q_set_error(error, Q_ERROR_IO, "the backup helper was killed");
    }
    g_string_append_len(call->input, buffer, got);
    for (const char *end; call->result == NULL && (end = strchr(call->input->str, '\n')) != NULL;) {
        size_t length = (size_t)(end - call->input->str);

        if (!handle_message(call, call->input->str, length, error)) {
            return false;
        }
        g_string_erase(call->input, 0, (gssize)length + 1);
    }
    return true;
}

static bool
supervise(Call *call, GError **error)
{
    const BackupWatch *watch = call->watch;
    QProgress progress = q_progress_start(watch->stall_ms);

    while (call->result == NULL) {
        g_autoptr(GError) failure = NULL;

        receive(call, &failure);
        /* First: a cancellation, or a VM that has stopped, is the cause of what the helper reports.
         */
        if (call->result == NULL && watch->poll != NULL && !watch->poll(watch->data, error)) {
            return false;
        }
        if (failure != NULL) {
            g_propagate_error(error, g_steal_pointer(&failure));
            return false;
        }
        if (call->result == NULL && q_progress_is_stalled(&progress, call->activity)) {
            return q_set_error(error, Q_ERROR_TIMEOUT,
                               "no progress for %d s: check the backup storage and the VM's disks",
                               watch->stall_ms / 1000);
        }
    }
    return true;
}

/* A process that hangs in the kernel outlives SIGKILL. */
static void
reap(const Call *call)
{
    int64_t deadline_ms = q_clock_mono_ms() + EXIT_WAIT_MS;

    kill(call->pid, SIGKILL);
    while (waitpid(call->pid, NULL, WNOHANG) == 0 && q_clock_mono_ms() < deadline_ms) {
        g_usleep(EXIT_POLL_US);
    }
}

JsonObject *
backup_helper_call(const char *step, JsonObject *request, const BackupWatch *watch, GError **error)
{
    g_autoptr(GString) input = g_string_new(NULL);
    Call call = { .watch = watch, .input = input };

    call.progress.started_ms = q_clock_mono_ms();
    g_autofree char *storages = storage_remembered_config();
    json_object_set_string_member(request, "step", step);
    json_object_set_string_member(request, "known-storages", storages);
    if (!spawn(&call, request, error)) {
        return NULL;
    }
    supervise(&call, error);
    reap(&call);
    close(call.fd);
    return call.result;
}
