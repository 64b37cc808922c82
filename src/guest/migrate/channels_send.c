#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>
#include "cluster/peer_stream.h"
#include "guest/migrate/channels.h"
#include "guest/migrate/channels_drain.h"
#include "guest/qemu/qmp.h"
#include "sys/fd.h"

/* The control socket carries packets: the request as JSON, then READY or an error message, and
 * later the reason if the stream breaks. */

#define READY "ready"

enum {
    CONTROL_FD = STDIN_FILENO,
    PACKET_BYTES = 1024,
    CONNECT_S = 10,
    UNSENT_BYTES = 256 * 1024, /* QEMU counts them as sent, but they add to the downtime */
};

int
channels_of_this_node(void)
{
    return CLAMP((int)g_get_num_processors() / 2, CHANNELS_MIN, CHANNELS_MAX);
}

/* ------------------------------------------------------------------ the task */

static GSocket *
spawn_relay(GError **error)
{
    static const char *const argv[] = { "/proc/self/exe", "quorate", CHANNELS_COMMAND, NULL };
    int fds[2];

    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, fds) != 0) {
        q_set_error_errno(error, errno, "cannot create a socket");
        return NULL;
    }
    bool spawned = g_spawn_async_with_fds(NULL, (char **)argv, NULL,
                                          G_SPAWN_FILE_AND_ARGV_ZERO | G_SPAWN_STDOUT_TO_DEV_NULL
                                              | G_SPAWN_STDERR_TO_DEV_NULL,
                                          NULL, NULL, NULL, fds[1], -1, -1, error);
    close(fds[1]);
    if (!spawned) {
        close(fds[0]);
        return NULL;
    }
    return g_socket_new_from_fd(fds[0], error);
}

static char *
request_text(const ChannelsTarget *target)
{
    g_autoptr(JsonObject) request = q_json_with_string("address", target->address);

    json_object_set_int_member(request, "vmid", target->vmid);
    json_object_set_int_member(request, "port", target->port);
    json_object_set_int_member(request, "channels", target->channels);
    json_object_set_string_member(request, "key", target->key);
    json_object_set_boolean_member(request, "unencrypted", target->unencrypted);
    return q_json_object_text(request, Q_JSON_COMPACT);
}

GSocket *
channels_send(const ChannelsTarget *target, GCancellable *cancel, GError **error)
{
    g_autoptr(GError) cause = NULL;
    g_autoptr(GSocket) control = spawn_relay(&cause);
    g_autofree char *request = request_text(target);
    char response[PACKET_BYTES + 1] = "";

    if (control != NULL) {
        g_socket_set_timeout(control, 3 * CONNECT_S);
        if (g_socket_send(control, request, strlen(request), cancel, &cause) > 0) {
            g_socket_receive(control, response, PACKET_BYTES, cancel, &cause);
        }
    }
    if (strcmp(response, READY) != 0) {
        q_wrap_error(error, cause, Q_ERROR_UNREACHABLE, "%s",
                     cause != NULL         ? cause->message
                     : response[0] != '\0' ? response
                                           : "the relay process has exited");
        return NULL;
    }
    return g_steal_pointer(&control);
}

char *
channels_failure(GSocket *control)
{
    char text[PACKET_BYTES];
    gssize got = g_socket_receive_with_blocking(control, text, sizeof text, FALSE, NULL, NULL);

    return got > 0 ? g_strndup(text, (gsize)got) : NULL;
}

/* ------------------------------------------------------------------ the relay */

typedef struct Relay Relay;

typedef struct {
    Relay *relay;
    GIOStream *peer;
    int qemu_fd;
    GThread *thread;
} Channel;

struct Relay {
    Channel channels[CHANNELS_MAX + 1];
    int count; /* with the main one */
    int accepted;
    ChannelsDrain *drain; /* has the listener */
    int main_fd;          /* -1 until QEMU has connected (atomic) */
    int broken;           /* (atomic) */
};

static void
report(const char *text)
{
    send(CONTROL_FD, text, strnlen(text, PACKET_BYTES), MSG_NOSIGNAL | MSG_DONTWAIT);
}

/* QEMU can still read what it has been sent. @why: (nullable) */
static void
break_stream(Relay *relay, const char *why)
{
    if (g_atomic_int_compare_and_exchange(&relay->broken, 0, 1) && why != NULL) {
        report(why);
    }
    for (int i = 0; i < relay->count; i++) {
        shutdown(g_socket_get_fd(peer_stream_socket(relay->channels[i].peer)), SHUT_RDWR);
    }
    shutdown(g_atomic_int_get(&relay->main_fd), SHUT_RDWR);
}

/* Once the stream is broken, what QEMU sends is discarded. The target then lacks the mark at the
 * end of each round, so it never confirms the migration. */
static gpointer
send_channel(gpointer data)
{
    Channel *channel = data;
    g_autofree char *buffer = g_malloc(CHANNELS_BUFFER_BYTES);
    GOutputStream *output = g_io_stream_get_output_stream(channel->peer);
    ssize_t got;

    while ((got = read(channel->qemu_fd, buffer, CHANNELS_BUFFER_BYTES)) > 0) {
        g_autoptr(GError) error = NULL;

        if (!g_atomic_int_get(&channel->relay->broken)
            && !g_output_stream_write_all(output, buffer, (gsize)got, NULL, NULL, &error)) {
            break_stream(channel->relay, error->message);
        }
    }
    return NULL;
}

static gpointer
return_responses(gpointer data)
{
    Channel *channel = data;
    GInputStream *input = g_io_stream_get_input_stream(channel->peer);
    g_autoptr(GError) error = NULL;
    char buffer[PACKET_BYTES];
    gssize got;

    while ((got = g_input_stream_read(input, buffer, sizeof buffer, NULL, &error)) > 0
           && q_write_all(channel->qemu_fd, buffer, (size_t)got)) {
    }
    break_stream(channel->relay,
                 error != NULL ? error->message : "the target has closed the connection");
    return NULL;
}

static bool
connect_channels(Relay *relay, JsonObject *request, GError **error)
{
    PeerTarget target = { .address = q_json_string(request, "address", ""),
                          .port = (uint16_t)q_json_int(request, "port", 0),
                          .key = q_json_string(request, "key", ""),
                          .unencrypted = q_json_bool(request, "unencrypted", false),
                          .connect_timeout_s = CONNECT_S,
                          .io_timeout_s = CONNECT_S };
    int64_t channels = q_json_int(request, "channels", 0);

    while (relay->count <= CLAMP(channels, 1, CHANNELS_MAX)) {
        GIOStream *peer = peer_stream_connect(&target, NULL, error);

        if (peer == NULL) {
            return false;
        }
        GSocket *socket = peer_stream_socket(peer);
        g_socket_set_timeout(socket, 0); /* the task watches the progress */
        g_socket_set_option(socket, IPPROTO_TCP, TCP_NOTSENT_LOWAT, UNSENT_BYTES, NULL);
        relay->channels[relay->count++] = (Channel){ .relay = relay, .peer = peer };
    }
    return true;
}

static bool
listen_for_qemu(Relay *relay, JsonObject *request, GError **error)
{
    g_autofree char *path =
        qmp_socket_path((uint32_t)q_json_int(request, "vmid", 0), CHANNELS_SOCKET);

    unlink(path); /* of an earlier migration */
    relay->drain->count = relay->count;
    relay->drain->listener_fd = q_unix_listen(path);
    return (relay->drain->listener_fd >= 0 && listen(relay->drain->listener_fd, relay->count) == 0)
           || q_set_error_errno(error, errno, "cannot listen at '%s'", path);
}

/* QEMU opens its other connections only when it has the main one. */
static void
accept_channel(Relay *relay)
{
    Channel *channel = &relay->channels[relay->accepted];

    channel->qemu_fd = channels_drain_accept(relay->drain);
    if (channel->qemu_fd < 0) {
        return;
    }
    if (relay->accepted++ == 0) {
        g_atomic_int_set(&relay->main_fd, channel->qemu_fd);
        g_thread_unref(g_thread_new("responses", return_responses, channel));
    }
    channel->thread = g_thread_new("channel", send_channel, channel);
}

/* Until the task or QEMU has hung up, and QEMU has closed all that it has opened. */
static void
serve(Relay *relay)
{
    enum { LISTENER, CONTROL, MAIN };
    bool over = false;

    while (!over || relay->accepted < relay->count) {
        struct pollfd polled[] = {
            [LISTENER] = { relay->accepted < relay->count ? relay->drain->listener_fd : -1,
                           POLLIN },
            [CONTROL] = { over ? -1 : CONTROL_FD, POLLIN },
            [MAIN] = { over ? -1 : relay->main_fd, 0 },
        };

        if (poll(polled, G_N_ELEMENTS(polled), over ? CHANNELS_LINGER_MS : -1) == 0) {
            break;
        }
        if (polled[LISTENER].revents != 0) {
            accept_channel(relay);
        }
        if (polled[CONTROL].revents != 0 || polled[MAIN].revents != 0) {
            over = true;
            break_stream(relay, NULL);
        }
    }
    for (int i = 0; i < relay->accepted; i++) {
        g_thread_join(relay->channels[i].thread);
    }
}

int
channels_relay_main(void)
{
    static Relay relay = { .main_fd = -1 }; /* a thread uses it until the process exits */
    g_autoptr(GError) error = NULL;
    char text[PACKET_BYTES];
    ssize_t got = recv(CONTROL_FD, text, sizeof text, 0);
    g_autoptr(JsonObject) request = got > 0 ? q_json_parse_object(text, got, NULL) : NULL;

    if (request == NULL) {
        g_printerr(CHANNELS_COMMAND " is started by a migration, not by hand\n");
        return 1;
    }
    setsid(); /* signals for the task's process group are not for us */
    signal(SIGPIPE, SIG_IGN);
    relay.drain = channels_drain_start(CONTROL_FD, &error);
    if (relay.drain == NULL) {
        report(error->message);
        return 1;
    }
    bool ready =
        connect_channels(&relay, request, &error) && listen_for_qemu(&relay, request, &error);
    report(ready ? READY : error->message);
    if (ready) {
        serve(&relay);
    }
    channels_drain_stop(relay.drain);
    return ready ? 0 : 1;
}
