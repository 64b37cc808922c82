#include <sys/socket.h>
#include <unistd.h>
#include "cluster/peer_stream.h"
#include "guest/migrate/channels.h"
#include "guest/qemu/qmp.h"
#include "sys/fd.h"

enum { RESPONSE_BYTES = 1024 };

typedef struct {
    ChannelsReceiver *receiver;
    GIOStream *peer;
    GSocket *qemu;
    GThread *thread;
} Channel;

struct ChannelsReceiver {
    PeerListener *listener;
    char *key, *qemu_path;
    int port;
    int count; /* with the main one */
    Channel channels[CHANNELS_MAX + 1];
    GCancellable *cancel;
    GThread *thread;
};

static bool
send_all(GSocket *socket, const char *buffer, gssize length, GCancellable *cancel)
{
    for (gssize done = 0, sent; done < length; done += sent) {
        sent = g_socket_send(socket, buffer + done, (gsize)(length - done), cancel, NULL);
        if (sent < 0) {
            return false;
        }
    }
    return true;
}

/* Only the end of the main connection is passed on. QEMU takes the end of another for a regular
 * one; while that stays open, it cannot finish without the pages that are missing. */
static gpointer
receive_channel(gpointer data)
{
    Channel *channel = data;
    ChannelsReceiver *receiver = channel->receiver;
    g_autofree char *buffer = g_malloc(CHANNELS_BUFFER_BYTES);
    GInputStream *input = g_io_stream_get_input_stream(channel->peer);
    gssize got;

    do {
        got = g_input_stream_read(input, buffer, CHANNELS_BUFFER_BYTES, receiver->cancel, NULL);
    } while (got > 0 && send_all(channel->qemu, buffer, got, receiver->cancel));
    if (channel == &receiver->channels[0]) {
        shutdown(g_socket_get_fd(channel->qemu), SHUT_WR);
    } else {
        shutdown(g_socket_get_fd(peer_stream_socket(channel->peer)), SHUT_RDWR);
    }
    return NULL;
}

static void
return_responses(const Channel *channel, GCancellable *cancel)
{
    GOutputStream *output = g_io_stream_get_output_stream(channel->peer);
    char buffer[RESPONSE_BYTES];
    gssize got;

    while ((got = g_socket_receive(channel->qemu, buffer, sizeof buffer, cancel, NULL)) > 0
           && g_output_stream_write_all(output, buffer, (gsize)got, NULL, cancel, NULL)) {
    }
}

static bool
accept_channels(ChannelsReceiver *receiver)
{
    int stop_fd = g_cancellable_get_fd(receiver->cancel);
    bool accepted = true;

    for (int i = 0; accepted && i < receiver->count; i++) {
        receiver->channels[i].peer = peer_listener_accept(receiver->listener, stop_fd, -1);
        accepted = receiver->channels[i].peer != NULL;
    }
    g_cancellable_release_fd(receiver->cancel);
    g_clear_pointer(&receiver->listener, peer_listener_free);
    return accepted;
}

/* In order: QEMU takes the first connection for the main one. */
static bool
connect_qemu(ChannelsReceiver *receiver)
{
    for (int i = 0; i < receiver->count; i++) {
        Channel *channel = &receiver->channels[i];
        int fd = q_unix_connect(receiver->qemu_path, SOCK_STREAM);

        channel->receiver = receiver;
        channel->qemu = fd >= 0 ? g_socket_new_from_fd(fd, NULL) : NULL;
        if (channel->qemu == NULL) {
            return false;
        }
        channel->thread = g_thread_new("channel", receive_channel, channel);
    }
    return true;
}

static gpointer
serve(gpointer data)
{
    ChannelsReceiver *receiver = data;
    Channel *first = &receiver->channels[0];

    if (accept_channels(receiver) && connect_qemu(receiver)) {
        return_responses(first, receiver->cancel);
    }
    if (first->peer != NULL) { /* the source then closes all */
        shutdown(g_socket_get_fd(peer_stream_socket(first->peer)), SHUT_WR);
    }
    return NULL;
}

ChannelsReceiver *
channels_receiver_new(uint32_t vmid, const char *address, int channels, GError **error)
{
    PeerListener *listener = peer_listener_new(address, error);

    g_assert(channels >= 1 && channels <= CHANNELS_MAX);
    if (listener == NULL) {
        return NULL;
    }
    ChannelsReceiver *receiver = g_new0(ChannelsReceiver, 1);
    receiver->listener = listener;
    receiver->key = g_strdup(peer_listener_key(listener));
    receiver->port = peer_listener_port(listener);
    receiver->qemu_path = qmp_socket_path(vmid, CHANNELS_SOCKET);
    receiver->count = channels + 1;
    receiver->cancel = g_cancellable_new();
    receiver->thread = g_thread_new("channels", serve, receiver);
    return receiver;
}

void
channels_receiver_free(ChannelsReceiver *receiver)
{
    if (receiver == NULL) {
        return;
    }
    g_cancellable_cancel(receiver->cancel);
    g_thread_join(receiver->thread);
    for (int i = 0; i < receiver->count; i++) {
        Channel *channel = &receiver->channels[i];

        if (channel->thread != NULL) {
            g_thread_join(channel->thread);
        }
        g_clear_object(&channel->peer);
        g_clear_object(&channel->qemu);
    }
    g_object_unref(receiver->cancel);
    g_free(receiver->qemu_path);
    g_free(receiver->key);
    g_free(receiver);
}

int
channels_receiver_port(const ChannelsReceiver *receiver)
{
    return receiver->port;
}

const char *
channels_receiver_key(const ChannelsReceiver *receiver)
{
    return receiver->key;
}
