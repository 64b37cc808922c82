#include <glib-unix.h>
#include <string.h>
#include <sys/socket.h>
#include "guest/migrate/channels.h"
#include "guest/migrate/source_priv.h"

/* How the source's QEMU is connected to the target: by one connection, or by parallel ones. */

#define STREAM_FD "migration"

enum {
    CONNECT_S = 10,
    /* Below this limit one connection suffices, and multifd's packets of 512 KiB would exceed it.
     */
    PARALLEL_FROM_MIB_S = 256,
};

static bool
is_slow(const Source *source)
{
    int64_t speed_mib_s =
        guest_get_int(guest_config_main(source->file->config), "migrate_speed", 0);
    int64_t limit_kib_s = source->job->bwlimit_kib_s;

    return (speed_mib_s > 0 && speed_mib_s < PARALLEL_FROM_MIB_S)
           || (limit_kib_s > 0 && limit_kib_s / 1024 < PARALLEL_FROM_MIB_S);
}

void
migrate_choose_transport(Source *source)
{
    const GuestMigrate *job = source->job;
    /* QEMU cannot switch to post-copy from multifd. */
    bool parallel = !job->postcopy && !is_slow(source);

    source->channels = parallel ? MIN(source->target_channels, channels_of_this_node()) : 0;
    source->insecure = job->insecure;
}

static bool
start_relay(Source *source, GError **error)
{
    ChannelsTarget target = { .vmid = source->job->call.vmid,
                              .address = source->address,
                              .key = source->key,
                              .port = source->port,
                              .channels = source->channels,
                              .unencrypted = source->insecure };
    GSocket *control = channels_send(&target, source->job->cancel, error);

    if (control == NULL) {
        return q_prefix_error(error, "cannot reach node '%s': ", source->job->target);
    }
    g_atomic_pointer_set(&source->socket, control);
    migrate_stamp(&source->job->call, "sending memory over %d parallel connections (multifd)",
                  source->channels);
    return true;
}

static bool
connect_target(Source *source, GError **error)
{
    const char *address = source->address;
    int port = source->port;
    g_autoptr(GSocketAddress) there = g_inet_socket_address_new_from_string(address, port);
    g_autoptr(GError) cause = NULL;
    g_autoptr(GSocket) socket =
        there != NULL ? g_socket_new(g_socket_address_get_family(there), G_SOCKET_TYPE_STREAM,
                                     G_SOCKET_PROTOCOL_TCP, &cause)
                      : NULL;

    if (socket != NULL) {
        g_socket_set_timeout(socket, CONNECT_S);
    }
    if (socket == NULL || !g_socket_connect(socket, there, source->job->cancel, &cause)) {
        return q_wrap_error(error, cause, Q_ERROR_UNREACHABLE,
                            "cannot reach node '%s' at %s, port %d: %s", source->job->target,
                            address, port, cause != NULL ? cause->message : "invalid address");
    }
    g_atomic_pointer_set(&source->socket, g_steal_pointer(&socket));
    return true;
}

void
migrate_hang_up(Source *source)
{
    GSocket *socket = g_atomic_pointer_get(&source->socket);

    if (socket != NULL) {
        shutdown(g_socket_get_fd(socket), SHUT_RDWR);
    }
}

/* On a connection of its own QEMU waits for the TLS handshake with everything it has, the guest
 * too: for ever, if the target hangs or is cut off then. It gets one that does not block; it makes
 * whatever it is given block, so that comes afterwards. */
static bool
send_memory(Source *source, Qmp *qmp, GError **error)
{
    int fd = g_socket_get_fd(source->socket);

    if (!qmp_give_fd(qmp, STREAM_FD, fd, error)) {
        return false;
    }
    g_unix_set_fd_nonblocking(fd, TRUE, NULL);
    return qmp_do(qmp, "migrate", q_json_with_string("uri", "fd:" STREAM_FD), QMP_COMMAND_MS,
                  error);
}

static bool
set_tls(const Source *source, Qmp *qmp, GError **error)
{
    const GuestCall *call = &source->job->call;
    bool by_qemu = source->channels == 0 && !source->insecure;

    if (by_qemu && !migrate_tls_add_key(qmp, call->vmid, source->key, false, error)) {
        return false;
    }
    JsonObject *parameters = q_json_with_string("tls-creds", by_qemu ? MIGRATE_OBJECT : "");
    json_object_set_string_member(parameters, "tls-hostname", by_qemu ? source->job->target : "");
    return qmp_do(qmp, "migrate-set-parameters", parameters, QMP_COMMAND_MS, error);
}

bool
migrate_connect(Source *source, Qmp *qmp, GError **error)
{
    bool v6 = strchr(source->address, ':') != NULL;

    if (!set_tls(source, qmp, error)) {
        return false;
    }
    migrate_stamp(&source->job->call, "starting online/live migration on tcp:%s%s%s:%d (%s)",
                  v6 ? "[" : "", source->address, v6 ? "]" : "", source->port,
                  source->insecure ? "unencrypted" : "TLS");
    return source->channels > 0 ? start_relay(source, error) : connect_target(source, error);
}

bool
migrate_send(Source *source, Qmp *qmp, GError **error)
{
    if (source->channels == 0) {
        return send_memory(source, qmp, error);
    }
    g_autofree char *path = qmp_socket_path(source->job->call.vmid, CHANNELS_SOCKET);
    g_autofree char *uri = g_strconcat("unix:", path, NULL);

    return qmp_do(qmp, "migrate", q_json_with_string("uri", uri), QMP_COMMAND_MS, error);
}
