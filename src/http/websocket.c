#include "http/websocket.h"
#include <string.h>
#include "http/splice.h"

enum { CONTROL_MAX = 125, SILENCE_S = 120 };

/* ------------------------------------------------------------------ frames */

char *
websocket_accept(const char *key)
{
    g_autoptr(GChecksum) sum = g_checksum_new(G_CHECKSUM_SHA1);
    guint8 digest[20];
    gsize length = sizeof digest;

    g_checksum_update(sum, (const guchar *)key, -1);
    g_checksum_update(sum, (const guchar *)"258EAFA5-E914-47DA-95CA-C5AB0DC85B11", -1);
    g_checksum_get_digest(sum, digest, &length);
    return g_base64_encode(digest, length);
}

void
websocket_put_frame(GByteArray *out, WebsocketOpcode opcode, const void *bytes, size_t length)
{
    uint8_t head[10] = { 0x80 | (uint8_t)opcode };
    guint head_length = 2;

    if (length < 126) {
        head[1] = (uint8_t)length;
    } else {
        int width = length <= 0xffff ? 2 : 8;
        head[1] = width == 2 ? 126 : 127;
        for (int i = 0; i < width; i++) {
            head[2 + i] = (uint8_t)((uint64_t)length >> (8 * (width - 1 - i)));
        }
        head_length += (guint)width;
    }
    g_byte_array_append(out, head, head_length);
    if (length > 0) {
        g_byte_array_append(out, bytes, (guint)length);
    }
}

void
websocket_put_close(GByteArray *out, WebsocketStatus status, const char *why)
{
    uint8_t payload[CONTROL_MAX] = { (uint8_t)(status >> 8), (uint8_t)status };
    size_t length = MIN(strlen(why), CONTROL_MAX - 2);

    while (length > 0 && ((uint8_t)why[length] & 0xc0) == 0x80) {
        length--; /* no half characters: clients check */
    }
    memcpy(payload + 2, why, length);
    websocket_put_frame(out, WEBSOCKET_CLOSE, payload, 2 + length);
}

void
websocket_decoder_clear(WebsocketDecoder *decoder)
{
    g_clear_pointer(&decoder->control, g_byte_array_unref);
}

static size_t
head_needed(const WebsocketDecoder *decoder)
{
    if (decoder->head_length < 2) {
        return 2;
    }
    uint8_t length = decoder->head[1] & 0x7f;
    return 2 + (length == 126 ? 2 : length == 127 ? 8 : 0) + 4 /* the mask */;
}

/* Returns: false: not by the book */
static bool
begin_payload(WebsocketDecoder *decoder)
{
    const uint8_t *head = decoder->head;
    uint8_t length = head[1] & 0x7f;
    size_t width = length == 126 ? 2 : length == 127 ? 8 : 0;

    decoder->opcode = head[0] & 0x0f;
    decoder->left = width == 0 ? length : 0;
    for (size_t i = 0; i < width; i++) {
        decoder->left = decoder->left << 8 | head[2 + i];
    }
    decoder->at = 0;
    decoder->in_payload = true;
    bool control = decoder->opcode >= WEBSOCKET_CLOSE;
    return (head[0] & 0x70) == 0 && (head[1] & 0x80) != 0 /* clients mask */
           && decoder->left <= (control ? CONTROL_MAX : WEBSOCKET_PAYLOAD_MAX)
           && (decoder->opcode <= WEBSOCKET_BINARY
               || (control && decoder->opcode <= WEBSOCKET_PONG));
}

/* Returns: false after a close */
static bool
end_frame(WebsocketDecoder *decoder, GByteArray *replies)
{
    g_autoptr(GByteArray) control = g_steal_pointer(&decoder->control);
    const uint8_t *bytes = control != NULL ? control->data : NULL;
    guint length = control != NULL ? control->len : 0;

    decoder->in_payload = false;
    decoder->head_length = 0;
    if (decoder->opcode == WEBSOCKET_PING) {
        websocket_put_frame(replies, WEBSOCKET_PONG, bytes, length);
    } else if (decoder->opcode == WEBSOCKET_CLOSE) {
        websocket_put_frame(replies, WEBSOCKET_CLOSE, bytes, MIN(length, 2));
        return false;
    }
    return true;
}

bool
websocket_decode(WebsocketDecoder *decoder, const uint8_t *bytes, size_t length,
                 GByteArray *payload, GByteArray *replies)
{
    while (length > 0) {
        if (!decoder->in_payload) {
            decoder->head[decoder->head_length++] = *bytes++;
            length--;
            if (decoder->head_length < head_needed(decoder)) {
                continue;
            }
            if (!begin_payload(decoder)) {
                bool too_long = decoder->left > WEBSOCKET_PAYLOAD_MAX;
                websocket_put_close(replies,
                                    too_long ? WEBSOCKET_TOO_LONG : WEBSOCKET_NOT_UNDERSTOOD, "");
                return false;
            }
        }
        const uint8_t *mask = decoder->head + decoder->head_length - 4;
        size_t count = MIN(length, decoder->left);
        bool control = decoder->opcode >= WEBSOCKET_CLOSE;
        if (control && decoder->control == NULL) {
            decoder->control = g_byte_array_new();
        }
        GByteArray *into = control ? decoder->control : payload;
        guint before = into->len;
        g_byte_array_append(into, bytes, (guint)count);
        for (size_t i = 0; i < count; i++) {
            into->data[before + i] ^= mask[(decoder->at + i) % 4];
        }
        decoder->at += count;
        decoder->left -= count;
        bytes += count;
        length -= count;
        if (decoder->left == 0 && !end_frame(decoder, replies)) {
            return false;
        }
    }
    return true;
}

/* ------------------------------------------------------------------ a connection */

static bool
has_word(const HttpRequest *request, const char *header, const char *word)
{
    g_autofree char *value = g_ascii_strdown(
        http_request_header(request, header) != NULL ? http_request_header(request, header) : "",
        -1);

    return strstr(value, word) != NULL;
}

bool
http_request_is_websocket(const HttpRequest *request)
{
    return has_word(request, "Upgrade", "websocket")
           && g_strcmp0(http_request_header(request, "Sec-WebSocket-Version"), "13") == 0
           && http_request_header(request, "Sec-WebSocket-Key") != NULL;
}

typedef struct {
    WebsocketDecoder decoder;
    HttpFarewell farewell;
    char *data;
    bool closing; /* we have said good-bye, and wait for the client's */
} Talk;

static void
say_farewell(Talk *talk, GByteArray *on)
{
    g_autofree char *why = NULL;
    WebsocketStatus status = talk->farewell(talk->data, &why);

    talk->closing = true;
    websocket_put_close(on, status, why != NULL ? why : "");
}

static bool
translate(gpointer state, HttpSpliceWay way, const guint8 *bytes, size_t length, GByteArray *on,
          GByteArray *back)
{
    Talk *talk = state;
    bool go_on = true;

    switch (way) {
    case HTTP_SPLICE_TO_B:
        go_on = websocket_decode(&talk->decoder, bytes, length, on, back);
        g_byte_array_set_size(back, talk->closing ? 0 : back->len);
        break;
    case HTTP_SPLICE_TO_A:
        websocket_put_frame(on, WEBSOCKET_BINARY, bytes, length);
        break;
    case HTTP_SPLICE_SILENCE:
        websocket_put_frame(on, WEBSOCKET_PING, NULL, 0);
        break;
    case HTTP_SPLICE_END:
        say_farewell(talk, on);
        break;
    }
    return go_on;
}

static void
talk_free(gpointer data)
{
    Talk *talk = data;

    websocket_decoder_clear(&talk->decoder);
    g_free(talk->data);
    g_free(talk);
}

void
http_websocket_start(HttpRequest *request, GIOStream *stream, HttpFarewell farewell,
                     const char *data)
{
    g_autofree char *accept = websocket_accept(http_request_header(request, "Sec-WebSocket-Key"));
    const char *protocols = http_request_header(request, "Sec-WebSocket-Protocol");
    GString *head = g_string_new("HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\n"
                                 "Connection: Upgrade\r\n");
    GByteArray *unread;

    g_string_append_printf(head, "Sec-WebSocket-Accept: %s\r\n", accept);
    if (protocols != NULL) {
        g_string_append_printf(head, "Sec-WebSocket-Protocol: %.*s\r\n",
                               (int)strcspn(protocols, ", "), protocols);
    }
    g_string_append(head, "\r\n");
    GIOStream *client = http_request_take(request, &unread);
    gsize length = head->len;
    Talk *talk = g_new0(Talk, 1);
    talk->farewell = farewell;
    talk->data = g_strdup(data);
    HttpSplice options = {
        .to_a = g_byte_array_new_take((guint8 *)g_string_free(head, FALSE), length),
        .from_a = unread,
        .silence_s = SILENCE_S,
        .filter = translate,
        .state = talk,
        .free_state = talk_free,
    };
    http_splice(client, stream, &options);
}
