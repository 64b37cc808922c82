#include <errno.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>
#include "replication/sync/sync_session_priv.h"
#include "sys/fd.h"

bool
sync_control_listen(SyncSession *session, GError **error)
{
    g_autofree char *path = guest_sync_path(session->vmid, GUEST_SYNC_CONTROL);

    unlink(path);
    session->control = q_unix_listen_for_packets(path);
    return session->control >= 0 || q_set_error_errno(error, errno, "cannot listen at '%s'", path);
}

void
sync_control_close(SyncSession *session)
{
    g_autofree char *path = guest_sync_path(session->vmid, GUEST_SYNC_CONTROL);

    if (session->control >= 0) {
        unlink(path);
        close(session->control);
        session->control = -1;
    }
}

static bool
has_input(int fd, int timeout_ms)
{
    return poll(&(struct pollfd){ .fd = fd, .events = POLLIN }, 1, timeout_ms) > 0;
}

JsonObject *
sync_control_wait(const SyncSession *session, int timeout_ms, int *client)
{
    *client = has_input(session->control, timeout_ms)
                  ? accept4(session->control, NULL, NULL, SOCK_CLOEXEC)
                  : -1;
    if (*client < 0) {
        return NULL;
    }
    g_autofree char *text = g_malloc(GUEST_SYNC_MESSAGE_BYTES);
    ssize_t length =
        has_input(*client, SYNC_CHECK_MS) ? recv(*client, text, GUEST_SYNC_MESSAGE_BYTES, 0) : 0;
    /* A client that has hung up may have resumed the VM since its request. */
    JsonObject *request =
        length > 0 && !has_input(*client, 0) ? q_json_parse_object(text, length, NULL) : NULL;
    if (request == NULL) {
        close(*client);
        *client = -1;
    }
    return request;
}

bool
sync_control_has_hung_up(int client)
{
    return has_input(client, 0);
}

void
sync_control_answer(int *client, const GError *error)
{
    const char *text = error != NULL ? error->message : "ok";

    if (*client >= 0) {
        send(*client, text, strlen(text), MSG_NOSIGNAL);
        close(*client);
        *client = -1;
    }
}
