#include "backup/files/channel.h"
#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include "base/error_json.h"

constexpr size_t HEAD_BYTES = 5;
constexpr size_t KEYS_MAX = 4000000;

void
channel_set_timeout(int fd, int timeout_s)
{
    struct timeval limit = { .tv_sec = timeout_s };

    setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit);
    setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof limit);
}

static bool
transfer(int fd, bool sends, void *bytes, size_t length, GError **error)
{
    for (size_t done = 0; done < length;) {
        ssize_t count = sends ? send(fd, (char *)bytes + done, length - done, MSG_NOSIGNAL)
                              : recv(fd, (char *)bytes + done, length - done, 0);

        if (count < 0 && errno == EAGAIN) {
            return q_set_error(error, Q_ERROR_TIMEOUT, "the file restore does not respond");
        }
        if (count == 0 || (count < 0 && errno != EINTR)) {
            return q_set_error(error, Q_ERROR_UNREACHABLE,
                               "the file restore has exited unexpectedly");
        }
        done += (size_t)MAX(count, 0);
    }
    return true;
}

bool
channel_send(int fd, ChannelKind kind, const void *bytes, size_t length, GError **error)
{
    uint8_t head[HEAD_BYTES] = { kind };

    g_assert(length <= CHANNEL_FRAME_MAX_BYTES);
    memcpy(head + 1, &(uint32_t){ (uint32_t)length }, sizeof(uint32_t));
    return transfer(fd, true, head, sizeof head, error)
           && transfer(fd, true, (void *)bytes, length, error);
}

bool
channel_send_object(int fd, JsonObject *object, GError **error)
{
    g_autofree char *text = q_json_object_text(object, Q_JSON_COMPACT);

    return channel_send(fd, CHANNEL_JSON, text, strlen(text), error);
}

void
channel_send_error(int fd, const GError *cause)
{
    g_autoptr(JsonObject) object = q_error_to_json(cause);
    g_autofree char *message = channel_printable(cause->message);

    json_object_set_string_member(object, "message", message);
    g_autofree char *text = q_json_object_text(object, Q_JSON_COMPACT);
    channel_send(fd, CHANNEL_ERROR, text, strlen(text), nullptr);
}

static JsonNode *
parse(GBytes *frame, GError **error)
{
    return q_json_parse_limited(g_bytes_get_data(frame, nullptr), (gssize)g_bytes_get_size(frame),
                                KEYS_MAX, error);
}

static void
take_error(GBytes *frame, GError **error)
{
    g_autoptr(JsonNode) node = parse(frame, nullptr);
    g_autoptr(JsonObject) object = node != nullptr && JSON_NODE_HOLDS_OBJECT(node)
                                       ? json_node_dup_object(node)
                                       : json_object_new();
    g_autofree char *message = channel_printable(q_json_string(object, "message", "unknown error"));
    QError code = q_error_code_parse(q_json_string(object, "code", ""));

    q_set_error(error, code == Q_ERROR_TIMEOUT ? Q_ERROR_IO : code, "%s", message);
}

GBytes *
channel_receive(int fd, ChannelKind *kind, GError **error)
{
    uint8_t head[HEAD_BYTES];
    uint32_t length;

    if (!transfer(fd, false, head, sizeof head, error)) {
        return nullptr;
    }
    memcpy(&length, head + 1, sizeof length);
    if (length > CHANNEL_FRAME_MAX_BYTES) {
        q_set_error(error, Q_ERROR_IO, "the file restore has sent an oversized message");
        return nullptr;
    }
    char *bytes = g_malloc0(length + 1);
    g_autoptr(GBytes) frame = g_bytes_new_take(bytes, length);
    if (!transfer(fd, false, bytes, length, error)) {
        return nullptr;
    }
    *kind = head[0];
    if (*kind == CHANNEL_ERROR) {
        take_error(frame, error);
        return nullptr;
    }
    return g_steal_pointer(&frame);
}

JsonNode *
channel_receive_json(int fd, GError **error)
{
    ChannelKind kind;
    g_autoptr(GBytes) frame = channel_receive(fd, &kind, error);

    return frame != nullptr ? parse(frame, error) : nullptr;
}

char *
channel_printable(const char *text)
{
    g_autofree char *valid = g_utf8_make_valid(text, -1);
    GString *out = g_string_new(nullptr);

    for (const char *at = valid; *at != '\0'; at = g_utf8_next_char(at)) {
        gunichar character = g_utf8_get_char(at);

        g_string_append_unichar(out, g_unichar_iscntrl(character) ? 0xfffd : character);
    }
    return g_string_free(out, FALSE);
}
