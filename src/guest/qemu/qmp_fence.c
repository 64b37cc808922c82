#include "guest/qemu/qmp_fence.h"
#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>
#include "guest/qemu/corrupt.h"
#include "guest/qemu/qmp.h"
#include "storage/node/disk_fault_record.h"

enum { INPUT_MAX_BYTES = 4 << 20 };

struct QmpFence {
    uint32_t vmid;
    int fd;
    GString *input;
    QmpFenceState state;
    bool drained; /* `stop` has returned */
    int queries;  /* without a successful response */
    bool continuing;
    bool owes_continue;
};

/* A command's ID is its index here. QEMU reads its monitor one byte at a time, and all VMs of a
 * node must respond within t/3, so the requests are as short as possible. */
static const char *const commands[] = {
    "query-status",        "stop", "query-block",   "query-block-jobs",
    "query-block-exports", "cont", "announce-self",
};

static void
send_command(QmpFence *fence, const char *command, const char *arguments)
{
    g_autoptr(GString) text = g_string_new(NULL);

    g_string_printf(text, "{\"execute\":\"%s\"", command);
    for (guint i = 0; i < G_N_ELEMENTS(commands); i++) {
        if (strcmp(commands[i], command) == 0) {
            g_string_append_printf(text, ",\"id\":%u", i);
        }
    }
    if (arguments[0] != '\0') {
        g_string_append_printf(text, ",\"arguments\":{%s}", arguments);
    }
    g_string_append(text, "}\n");
    if (send(fence->fd, text->str, text->len, MSG_NOSIGNAL) != (ssize_t)text->len) {
        fence->state.closed = true;
    }
}

static void
send_query(QmpFence *fence, const char *command)
{
    fence->queries++;
    send_command(fence, command, "");
}

static bool
connect_to(int fd, uint32_t vmid, const char *kind)
{
    struct sockaddr_un address = { .sun_family = AF_UNIX };
    g_autofree char *path = qmp_socket_path(vmid, kind);

    g_strlcpy(address.sun_path, path, sizeof address.sun_path);
    return fd >= 0 && connect(fd, (struct sockaddr *)&address, sizeof address) == 0;
}

QmpFence *
qmp_fence_open(uint32_t vmid)
{
    QmpFence *fence = g_new0(QmpFence, 1);

    fence->fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    fence->vmid = vmid;
    fence->input = g_string_new(NULL);
    /* A VM that the first release started has no monitor for this purpose. */
    if (!connect_to(fence->fd, vmid, "qmp-fence")) {
        connect_to(fence->fd, vmid, "qmp-own");
    }
    send_command(fence, "qmp_capabilities", "");
    return fence;
}

void
qmp_fence_free(QmpFence *fence)
{
    if (fence == NULL) {
        return;
    }
    if (fence->fd >= 0) {
        close(fence->fd);
    }
    g_string_free(fence->input, TRUE);
    g_free(fence->state.status);
    g_free(fence);
}

void
qmp_fence_stop(QmpFence *fence, bool owes_continue)
{
    fence->owes_continue = owes_continue;
    fence->state.awaits_status = true;
    send_command(fence, "query-status", "");
    send_command(fence, "stop", "");
    send_query(fence, "query-block-jobs");
    send_query(fence, "query-block-exports");
}

/* QEMU would repeat a failed write at once, and nothing here may wait for the target. */
static bool
needs_disk_check(const QmpFence *fence)
{
    bool has_failed = fence->state.io_error || g_strcmp0(fence->state.status, "io-error") == 0;

    return (has_failed && disk_mark_is_set(fence->vmid, DISK_MARK_UNSTABLE))
           || disk_fault_record_blocks(fence->vmid, DISK_USE_RUN);
}

void
qmp_fence_continue(QmpFence *fence, bool cancel_migration)
{
    if (fence->continuing || fence->state.resumed) {
        return;
    }
    fence->continuing = true;
    if (cancel_migration) {
        send_command(fence, "migrate_cancel", "");
    }
    if (needs_disk_check(fence)) {
        disk_mark_set(fence->vmid, DISK_MARK_PAUSED, "");
        fence->state.was_paused = true;
    } else {
        send_command(fence, "cont", "");
    }
}

/* QEMU does not tell whether an export is writable. Those of backups and replication are not. */
static bool
can_write(const char *query, JsonObject *row)
{
    const char *id = q_json_string(row, "id", "");

    if (strcmp(query, "query-block-jobs") == 0) {
        return strcmp(q_json_string(row, "type", ""), "backup") != 0
               && !g_str_has_prefix(q_json_string(row, "device", ""), "replica-sync-");
    }
    return !g_str_has_prefix(id, "backup-") && !g_str_has_prefix(id, "replica");
}

static void
take_rows(QmpFence *fence, const char *query, JsonArray *rows)
{
    for (guint i = 0; i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);

        if (strcmp(query, "query-block") == 0) {
            fence->state.io_error |= strcmp(q_json_string(row, "io-status", "ok"), "ok") != 0;
        } else {
            fence->state.writers |= can_write(query, row);
        }
    }
    fence->queries--;
}

static void
take_status(QmpFence *fence, JsonObject *status)
{
    g_free(fence->state.status);
    fence->state.status = g_strdup(q_json_string(status, "status", ""));
    fence->state.awaits_status = false;
    /* In a running VM no error is pending, and this query may wait for an NFS server. */
    if (strcmp(fence->state.status, "running") != 0) {
        /* A VM that stopped for an I/O error repeats the request when it continues. */
        fence->state.was_paused =
            !fence->owes_continue && strcmp(fence->state.status, "io-error") != 0;
        if (corrupt_is_logged(fence->vmid)) {
            fence->state.io_error = true; /* the query could crash QEMU */
        } else {
            send_query(fence, "query-block");
        }
    }
}

static void
take_message(QmpFence *fence, JsonObject *message)
{
    const char *event = q_json_string(message, "event", "");
    int64_t index = q_json_int(message, "id", -1);
    const char *id = index >= 0 && index < (int64_t)G_N_ELEMENTS(commands) ? commands[index] : "";
    bool succeeded = json_object_has_member(message, "return");

    fence->state.continued |= fence->drained && strcmp(event, "RESUME") == 0;
    fence->state.was_paused &= strcmp(event, "RESUME") != 0; /* a task has continued it since */
    fence->state.io_error |= strcmp(event, "BLOCK_IO_ERROR") == 0;
    if (strcmp(id, "cont") == 0 && succeeded) {
        send_command(fence, "announce-self",
                     "\"initial\":50,\"max\":550,\"rounds\":5,\"step\":100");
    } else if (strcmp(id, "cont") == 0) {
        fence->continuing = false;
    } else if (strcmp(id, "announce-self") == 0) {
        fence->state.resumed = true;
    } else if (strcmp(id, "stop") == 0) {
        fence->drained = succeeded;
    } else if (succeeded && strcmp(id, "query-status") == 0) {
        take_status(fence, q_json_object(message, "return"));
    } else if (q_json_array(message, "return") != NULL) {
        take_rows(fence, id, q_json_array(message, "return"));
    }
    fence->state.stopped = fence->drained && fence->queries == 0;
}

static void
take_lines(QmpFence *fence)
{
    GString *input = fence->input;

    for (char *end; (end = memchr(input->str, '\n', input->len)) != NULL;) {
        g_autoptr(JsonObject) message = q_json_parse_object(input->str, end - input->str, NULL);

        g_string_erase(input, 0, end - input->str + 1);
        if (message != NULL) {
            take_message(fence, message);
        }
    }
}

const QmpFenceState *
qmp_fence_poll(QmpFence *fence)
{
    char buffer[4096];

    while (!fence->state.closed) {
        ssize_t length = recv(fence->fd, buffer, sizeof buffer, 0);

        if (length < 0 && (errno == EAGAIN || errno == EINTR)) {
            break;
        }
        fence->state.closed = length <= 0 || fence->input->len > INPUT_MAX_BYTES;
        g_string_append_len(fence->input, buffer, MAX(length, 0));
        take_lines(fence);
    }
    fence->state.awaits_status &= !fence->state.closed;
    return &fence->state;
}
