#include "guest/qemu/qmp.h"
#include <errno.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>
#include "guest/confine/confinement.h"
#include "guest/qemu/confined_qmp.h"
#include "guest/qemu/corrupt.h"
#include "guest/qemu/frozen.h"
#include "guest/qemu/graph_permit.h"
#include "guest/qemu/process.h"
#include "storage/node/disk_fault_record.h"
#include "sys/clock.h"
#include "sys/cluster_time.h"
#include "sys/paths.h"
#include "sys/progress.h"

#define MESSAGE_MAX (4 << 20)
#define EVENTS_MAX 256
#define STATUS_MS 3000
#define FINISH_POLL_MS 5
#define PROGRESS_POLL_MS 1000

struct Qmp {
    int fd;
    uint32_t vmid;
    GString *input;
    GQueue events; /* JsonObject: came between commands */
    bool wakes;    /* a signal ends the wait for an event */
    bool idle;     /* that is what it does now */
    bool urgent;   /* commands go past those that QEMU is at */
    bool confined; /* QEMU needs descriptors instead of paths */
    bool is_helper;
    int64_t number;
};

char *
qmp_socket_path(uint32_t vmid, const char *kind)
{
    return g_strdup_printf(Q_GUEST_RUN_DIR "/%u.%s", vmid, kind);
}

void
qmp_free(Qmp *qmp)
{
    if (qmp != NULL) {
        close(qmp->fd);
        g_string_free(qmp->input, TRUE);
        g_queue_clear_full(&qmp->events, (GDestroyNotify)json_object_unref);
        g_free(qmp);
    }
}

/* Without it, connecting to a QEMU that stands still and has a few visitors waiting never ends. */
static void
limit_waiting(int fd, int timeout_ms)
{
    struct timeval limit = { timeout_ms / 1000, timeout_ms % 1000 * 1000 };

    setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof limit);
}

static Qmp *
open_socket(uint32_t vmid, const char *kind, int timeout_ms, GError **error)
{
    struct sockaddr_un address = { .sun_family = AF_UNIX };
    g_autofree char *path = qmp_socket_path(vmid, kind);

    if (!guest_check_not_frozen(vmid, error)) {
        return NULL;
    }
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);

    g_strlcpy(address.sun_path, path, sizeof(address.sun_path));
    limit_waiting(fd, MAX(timeout_ms, 1));
    if (fd < 0 || connect(fd, (struct sockaddr *)&address, sizeof(address)) < 0) {
        if (errno == ENOENT || errno == ECONNREFUSED) {
            q_set_error(error, Q_ERROR_NOT_FOUND, "VM %u is not running", vmid);
        } else if (errno == EAGAIN) {
            q_set_error(error, Q_ERROR_TIMEOUT, "VM %u: QEMU does not respond", vmid);
        } else {
            q_set_error_errno(error, errno, "cannot connect to %s", path);
        }
        if (fd >= 0) {
            close(fd);
        }
        return NULL;
    }
    Qmp *qmp = g_new0(Qmp, 1);
    qmp->fd = fd;
    qmp->vmid = vmid;
    qmp->input = g_string_new(NULL);
    return qmp;
}

/* Whoever goes on after a connection that failed is told, whatever he asks. */
static bool
is_open(const Qmp *qmp, GError **error)
{
    return qmp != NULL || q_set_error(error, Q_ERROR_IO, "there is no connection to QEMU");
}

/* Waits for input until @deadline_ms and appends it. */
static bool
read_more(Qmp *qmp, int64_t deadline_ms, GError **error)
{
    struct pollfd poll_fd = { .fd = qmp->fd, .events = POLLIN };
    char buffer[16384];

    for (;;) {
        int64_t left_ms = deadline_ms - q_clock_mono_ms();
        int ready = left_ms > 0 ? poll(&poll_fd, 1, left_ms) : 0;

        if (ready < 0 && errno == EINTR && !qmp->idle) {
            continue;
        }
        if (ready == 0 || (ready < 0 && errno == EINTR)) {
            return q_set_error(error, Q_ERROR_TIMEOUT, "VM %u: QEMU does not respond", qmp->vmid);
        }
        ssize_t got = ready > 0 ? recv(qmp->fd, buffer, sizeof(buffer), 0) : -1;
        if (got < 0 && errno == EINTR) {
            continue;
        }
        if (got <= 0) {
            return q_set_error(error, Q_ERROR_IO, "VM %u: QEMU closed the connection", qmp->vmid);
        }
        g_string_append_len(qmp->input, buffer, got);
        return qmp->input->len <= MESSAGE_MAX
               || q_set_error(error, Q_ERROR_IO, "VM %u: a response of QEMU is too long",
                              qmp->vmid);
    }
}

/* The next message, a line of JSON. */
static JsonObject *
read_message(Qmp *qmp, int64_t deadline_ms, GError **error)
{
    for (;;) {
        char *end = memchr(qmp->input->str, '\n', qmp->input->len);

        if (end == NULL) {
            if (!read_more(qmp, deadline_ms, error)) {
                return NULL;
            }
            continue;
        }
        gssize length = end - qmp->input->str;
        const char *start = qmp->input->str;
        /* The agent puts 0xff before its answer to guest-sync-delimited. */
        while (length > 0 && (unsigned char)*start == 0xff) {
            start++;
            length--;
        }
        JsonObject *message = length > 0 ? q_json_parse_object(start, length, error) : NULL;
        bool blank = length == 0;
        g_string_erase(qmp->input, 0, end - qmp->input->str + 1);
        if (!blank) {
            return message;
        }
    }
}

/* With @fd, unless it is -1, beside the first byte. */
static bool
send_with_fd(Qmp *qmp, const char *text, int fd, GError **error)
{
    union {
        struct cmsghdr align;
        char bytes[CMSG_SPACE(sizeof(int))];
    } control = { 0 };

    for (size_t left = strlen(text); left > 0;) {
        struct iovec data = { (void *)text, left };
        struct msghdr message = { .msg_iov = &data, .msg_iovlen = 1 };

        if (fd >= 0) {
            message.msg_control = control.bytes;
            message.msg_controllen = sizeof(control.bytes);
            struct cmsghdr *header = CMSG_FIRSTHDR(&message);
            header->cmsg_level = SOL_SOCKET;
            header->cmsg_type = SCM_RIGHTS;
            header->cmsg_len = CMSG_LEN(sizeof(int));
            memcpy(CMSG_DATA(header), &fd, sizeof(int));
        }
        ssize_t sent = sendmsg(qmp->fd, &message, MSG_NOSIGNAL);

        if (sent < 0 && errno == EINTR) {
            continue;
        }
        if (sent < 0) {
            return q_set_error_errno(error, errno, "VM %u: cannot communicate with QEMU",
                                     qmp->vmid);
        }
        text += sent;
        left -= sent;
        fd = -1;
    }
    return true;
}

static bool
send_all(Qmp *qmp, const char *text, GError **error)
{
    return send_with_fd(qmp, text, -1, error);
}

static bool
send_command_fd(Qmp *qmp, const char *command, JsonObject *arguments, int fd, GError **error)
{
    g_autoptr(JsonObject) message = json_object_new();

    json_object_set_string_member(message, qmp->urgent ? "exec-oob" : "execute", command);
    json_object_set_int_member(message, "id", ++qmp->number);
    if (arguments != NULL) {
        json_object_set_object_member(message, "arguments", arguments);
    }
    g_autofree char *text = q_json_object_text(message, Q_JSON_COMPACT);
    g_autofree char *line = g_strconcat(text, "\n", NULL);
    return send_with_fd(qmp, line, fd, error);
}

static bool
send_command(Qmp *qmp, const char *command, JsonObject *arguments, GError **error)
{
    return send_command_fd(qmp, command, arguments, -1, error);
}

static void
keep_event(Qmp *qmp, JsonObject *message)
{
    if (json_object_has_member(message, "event") && qmp->events.length < EVENTS_MAX) {
        g_queue_push_tail(&qmp->events, json_object_ref(message));
    }
}

void
qmp_wake_by_signals(Qmp *qmp)
{
    if (qmp != NULL) {
        qmp->wakes = true;
    }
}

JsonObject *
qmp_event(Qmp *qmp, int timeout_ms, GError **error)
{
    int64_t deadline_ms = q_clock_mono_ms() + timeout_ms;

    if (!is_open(qmp, error)) {
        g_usleep((gulong)timeout_ms * 1000); /* as without an event: who asks in a loop may rest */
        return NULL;
    }
    while (qmp->events.length == 0) {
        qmp->idle = qmp->wakes;
        g_autoptr(JsonObject) message = read_message(qmp, deadline_ms, error);

        qmp->idle = false;
        if (message == NULL) {
            return NULL;
        }
        keep_event(qmp, message);
    }
    return g_queue_pop_head(&qmp->events);
}

static JsonNode *
read_answer(Qmp *qmp, const char *command, int timeout_ms, GError **error)
{
    int64_t deadline_ms = q_clock_mono_ms() + timeout_ms;

    for (;;) {
        g_autoptr(JsonObject) message = read_message(qmp, deadline_ms, error);

        if (message == NULL) {
            q_prefix_error(error, "%s: ", command);
            return NULL;
        }
        if (q_json_int(message, "id", 0) != qmp->number) {
            keep_event(qmp, message);
            continue; /* an event, or the answer to something older */
        }
        JsonObject *failure = q_json_object(message, "error");
        if (failure != NULL) {
            const char *text = q_json_string(failure, "desc", "no reason given");

            q_set_error(error, Q_ERROR_IO, "VM %u: %s failed: %s", qmp->vmid, command, text);
            q_error_set_quote(error, text);
            return NULL;
        }
        JsonNode *answer = json_object_get_member(message, "return");
        return answer != NULL ? json_node_copy(answer) : q_json_node_null();
    }
}

uint64_t
qmp_progress(const Qmp *qmp)
{
    struct ucred qemu;
    socklen_t size = sizeof qemu;

    return getsockopt(qmp->fd, SOL_SOCKET, SO_PEERCRED, &qemu, &size) == 0
               ? q_progress_of_process(qemu.pid)
               : 0;
}

bool
qmp_is_confined(const Qmp *qmp)
{
    return qmp->confined;
}

JsonNode *
qmp_exchange(Qmp *qmp, const char *command, JsonObject *arguments, int fd, QmpLimit limit,
             GError **error)
{
    if (!qmp->is_helper && !corrupt_check_command(qmp, qmp->vmid, command, arguments, error)) {
        g_clear_pointer(&arguments, json_object_unref);
        return NULL;
    }
    QProgress progress = q_progress_start(limit.stall_ms);
    g_autoptr(GError) cause = NULL;
    JsonNode *answer = send_command_fd(qmp, command, arguments, fd, &cause)
                           ? read_answer(qmp, command, limit.timeout_ms, &cause)
                           : NULL;

    while (limit.stall_ms > 0 && g_error_matches(cause, Q_ERROR, Q_ERROR_TIMEOUT)
           && !q_progress_is_stalled(&progress, qmp_progress(qmp))) {
        g_clear_error(&cause);
        answer = read_answer(qmp, command, limit.timeout_ms, &cause);
    }
    if (answer == NULL) {
        q_propagate_error(error, &cause);
    }
    return answer;
}

static JsonNode *
run_command(Qmp *qmp, const char *command, JsonObject *arguments, QmpLimit limit, GError **error)
{
    if (!is_open(qmp, error) || !graph_permit_check(qmp->vmid, command, error)) {
        g_clear_pointer(&arguments, json_object_unref);
        return NULL;
    }
    return qmp->is_helper ? qmp_exchange(qmp, command, arguments, -1, limit, error)
                          : confined_qmp_command(qmp, qmp->vmid, qmp->confined, command, arguments,
                                                 limit, error);
}

JsonNode *
qmp_command(Qmp *qmp, const char *command, JsonObject *arguments, int timeout_ms, GError **error)
{
    return run_command(qmp, command, arguments, (QmpLimit){ timeout_ms }, error);
}

JsonNode *
qmp_command_long(Qmp *qmp, const char *command, JsonObject *arguments, int stall_ms, GError **error)
{
    return run_command(qmp, command, arguments, (QmpLimit){ PROGRESS_POLL_MS, stall_ms }, error);
}

bool
qmp_do_long(Qmp *qmp, const char *command, JsonObject *arguments, int stall_ms, GError **error)
{
    g_autoptr(JsonNode) answer = qmp_command_long(qmp, command, arguments, stall_ms, error);

    return answer != NULL;
}

bool
qmp_give_fd(Qmp *qmp, const char *name, int fd, GError **error)
{
    if (!is_open(qmp, error)) {
        return false;
    }
    if (!send_command_fd(qmp, "getfd", q_json_with_string("fdname", name), fd, error)) {
        return false;
    }
    g_autoptr(JsonNode) answer = read_answer(qmp, "getfd", QMP_COMMAND_MS, error);
    return answer != NULL;
}

bool
qmp_human(Qmp *qmp, GError **error, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    g_autofree char *line = g_strdup_vprintf(format, args);
    va_end(args);
    g_autoptr(JsonNode) said =
        qmp_command(qmp, "human-monitor-command", q_json_with_string("command-line", line),
                    QMP_COMMAND_MS, error);
    if (said == NULL) {
        return false;
    }
    g_autofree char *text =
        JSON_NODE_HOLDS_VALUE(said) ? g_strstrip(json_node_dup_string(said)) : g_strdup("");
    return *text == '\0' || q_set_error(error, Q_ERROR_IO, "%s", text);
}

bool
qmp_do(Qmp *qmp, const char *command, JsonObject *arguments, int timeout_ms, GError **error)
{
    g_autoptr(JsonNode) answer = qmp_command(qmp, command, arguments, timeout_ms, error);

    return answer != NULL;
}

char *
qmp_status(Qmp *qmp, int timeout_ms, GError **error)
{
    g_autoptr(JsonNode) answer = qmp_command(qmp, "query-status", NULL, timeout_ms, error);

    if (answer == NULL) {
        return NULL;
    }
    return JSON_NODE_HOLDS_OBJECT(answer)
               ? g_strdup(q_json_string(json_node_get_object(answer), "status", "unknown"))
               : g_strdup("unknown");
}

char *
guest_qmp_status(uint32_t vmid, GError **error)
{
    if (!guest_running(vmid)) {
        return g_strdup("stopped");
    }
    g_autoptr(Qmp) qmp = qmp_connect(vmid, STATUS_MS, error);
    return qmp != NULL ? qmp_status(qmp, STATUS_MS, error) : NULL;
}

JsonNode *
qmp_device_property(Qmp *qmp, const char *id, const char *property, int timeout_ms)
{
    JsonObject *arguments = json_object_new();
    g_autofree char *path = g_strconcat("/machine/peripheral/", id, NULL);

    json_object_set_string_member(arguments, "path", path);
    json_object_set_string_member(arguments, "property", property);
    return qmp_command(qmp, "qom-get", arguments, timeout_ms, NULL);
}

static bool
ends_migration(Qmp *qmp)
{
    g_autofree char *status = qmp_status(qmp, QMP_COMMAND_MS, NULL);

    return g_strcmp0(status, "finish-migrate") == 0;
}

static bool
has_failed_request(Qmp *qmp)
{
    g_autoptr(JsonNode) answer = qmp_command(qmp, "query-block", NULL, QMP_COMMAND_MS, NULL);
    JsonArray *rows = q_json_rows(answer);

    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);

        if (!g_str_equal(q_json_string(row, "io-status", "ok"), "ok")) {
            return true;
        }
    }
    return false;
}

/* A migration that reaches the switchover replaces the status "io-error". */
static bool
needs_disk_check(Qmp *qmp)
{
    g_autofree char *status = disk_mark_is_set(qmp->vmid, DISK_MARK_UNSTABLE)
                                  ? qmp_status(qmp, QMP_COMMAND_MS, NULL)
                                  : NULL;

    if (g_strcmp0(status, "finish-migrate") == 0 || g_strcmp0(status, "postmigrate") == 0) {
        return has_failed_request(qmp);
    }
    return g_strcmp0(status, "io-error") == 0
           || (g_strcmp0(status, "paused") == 0
               && disk_fault_record_blocks(qmp->vmid, DISK_USE_RUN));
}

bool
qmp_let_run(Qmp *qmp, GError **error)
{
    int64_t deadline_ms = q_clock_mono_ms() + QMP_COMMAND_MS;
    bool again = true;

    if (needs_disk_check(qmp)) {
        disk_mark_set(qmp->vmid, DISK_MARK_PAUSED, "");
        return true;
    }
    for (;;) {
        g_autoptr(GError) refused = NULL;

        if (qmp_do(qmp, "cont", NULL, QMP_COMMAND_MS, &refused)) {
            return true;
        }
        if (!again || q_clock_mono_ms() >= deadline_ms) {
            return q_propagate_error(error, &refused);
        }
        /* It may have come to its end since it refused: then once more. */
        again = ends_migration(qmp);
        if (again) {
            g_usleep(FINISH_POLL_MS * 1000);
        }
    }
}

/* @wishes: (transfer full) (nullable): what the conversation is to be able to */
static Qmp *
converse(uint32_t vmid, const char *kind, JsonObject *wishes, int timeout_ms, GError **error)
{
    g_autoptr(JsonObject) arguments = wishes;
    g_autoptr(Qmp) qmp = open_socket(vmid, kind, timeout_ms, error);
    g_autoptr(JsonObject) greeting =
        qmp != NULL ? read_message(qmp, q_clock_mono_ms() + timeout_ms, error) : NULL;

    if (greeting == NULL
        || !qmp_do(qmp, "qmp_capabilities", g_steal_pointer(&arguments), timeout_ms, error)) {
        return NULL;
    }
    qmp->confined = confinement_is_active(vmid);
    return g_steal_pointer(&qmp);
}

Qmp *
qmp_connect(uint32_t vmid, int timeout_ms, GError **error)
{
    return converse(vmid, "qmp-own", NULL, timeout_ms, error);
}

bool
qmp_yield(Qmp *qmp, int pause_ms, int timeout_ms, GError **error)
{
    shutdown(qmp->fd, SHUT_RDWR);
    g_usleep((gulong)pause_ms * 1000);
    g_autoptr(Qmp) next = qmp_connect(qmp->vmid, timeout_ms, error);
    if (next != NULL) {
        Qmp old = *qmp;

        *qmp = *next;
        *next = old;
    }
    return next != NULL;
}

Qmp *
qmp_connect_helper(uint32_t vmid, const char *kind, GError **error)
{
    Qmp *qmp = converse(vmid, kind, NULL, QMP_CONNECT_MS, error);

    if (qmp != NULL) {
        qmp->is_helper = true;
    }
    return qmp;
}

Qmp *
qmp_connect_urgent(uint32_t vmid, GError **error)
{
    JsonObject *wishes = json_object_new();
    JsonArray *enable = json_array_new();

    json_array_add_string_element(enable, "oob");
    json_object_set_array_member(wishes, "enable", enable);
    Qmp *qmp = converse(vmid, "qmp-urgent", wishes, QMP_CONNECT_MS, error);
    if (qmp != NULL) {
        qmp->urgent = true;
    }
    return qmp;
}

/* ------------------------------------------------------------------ the agent in the guest */

static bool
agent_sync(Qmp *agent, int64_t deadline_ms, GError **error)
{
    gint64 token = 1 + (q_clock_mono_ms() & 0x7fffffff);

    /* 0xff makes the agent forget half a command that somebody else has left behind. */
    if (!send_all(agent, "\xff", error)
        || !send_command(agent, "guest-sync-delimited", q_json_with_int("id", token), error)) {
        return false;
    }
    for (;;) {
        g_autoptr(JsonObject) message = read_message(agent, deadline_ms, error);

        if (message == NULL) {
            return false;
        }
        if (q_json_int(message, "return", 0) == token) {
            return true;
        }
    }
}

Qmp *
qmp_agent_connect(uint32_t vmid, int timeout_ms, GError **error)
{
    return open_socket(vmid, "qga", timeout_ms, error);
}

bool
qmp_agent_sync(Qmp *agent, int timeout_ms, GError **error)
{
    return agent_sync(agent, q_clock_mono_ms() + timeout_ms, error);
}

bool
qmp_agent_is_silent(GError **error)
{
    g_autoptr(GError) silent = NULL;

    q_set_error(&silent, Q_ERROR_UNREACHABLE, "QEMU guest agent is not running");
    q_error_set_http_status(silent, 500); /* 595 would say that the node is away */
    return q_propagate_error(error, &silent);
}

/* The file exists from a request to trim until the agent's next response. */
static char *
trim_mark_path(uint32_t vmid)
{
    return g_strdup_printf(Q_RUN_DIR "/trimming-%u", vmid);
}

JsonNode *
qmp_agent(uint32_t vmid, const char *command, JsonObject *arguments, bool answer, int timeout_ms,
          GError **error)
{
    g_autoptr(JsonObject) owned = arguments;
    int64_t deadline_ms = q_clock_mono_ms() + timeout_ms;
    g_autoptr(Qmp) agent = qmp_agent_connect(vmid, timeout_ms, error);

    if (agent == NULL) {
        return NULL;
    }
    if (!agent_sync(agent, deadline_ms, NULL)) {
        qmp_agent_is_silent(error);
        return NULL;
    }
    if (!answer) {
        return send_command(agent, command, g_steal_pointer(&owned), error) ? q_json_node_null()
                                                                            : NULL;
    }
    g_autofree char *mark = trim_mark_path(vmid);
    unlink(mark); /* the agent has responded to the sync */
    if (strcmp(command, "guest-fstrim") == 0) {
        g_file_set_contents_full(mark, "", 0, G_FILE_SET_CONTENTS_NONE, 0600, NULL);
    }
    return qmp_command(agent, command, g_steal_pointer(&owned), timeout_ms, error);
}

bool
qmp_agent_may_be_trimming(uint32_t vmid)
{
    enum { TRIM_MAX_S = 3600 };
    g_autofree char *mark = trim_mark_path(vmid);
    struct stat status;

    return stat(mark, &status) == 0 && ABS(q_clock_system_s() - status.st_mtime) < TRIM_MAX_S;
}
