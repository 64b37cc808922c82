#pragma once
#include "base/json.h"

/*
 * One request on a session's socket, as frames: a kind, a length of 32 bits, and that many bytes.
 * The client sends a CHANNEL_JSON with "operation", "path" in base64, and "tar".
 *
 *   list      a CHANNEL_JSON with the rows
 *   download  a CHANNEL_JSON with "size" for a regular file, any number of CHANNEL_DATA,
 * CHANNEL_END quit      CHANNEL_END if the session was unused, and exits
 *
 * A CHANNEL_ERROR can take the place of any frame of a response.
 */
typedef enum : uint8_t { CHANNEL_JSON = 1, CHANNEL_DATA, CHANNEL_END, CHANNEL_ERROR } ChannelKind;

constexpr size_t CHANNEL_FRAME_MAX_BYTES = 48 << 20;

void channel_set_timeout(int fd, int timeout_s); /* of each read and write; 0: none */

bool channel_send(int fd, ChannelKind kind, const void *bytes, size_t length, GError **error);
bool channel_send_object(int fd, JsonObject *object, GError **error);
void channel_send_error(int fd, const GError *cause);

/** channel_receive: (transfer full). Errors: that of a CHANNEL_ERROR, made printable;
 *  Q_ERROR_TIMEOUT only for the timeout of @fd; Q_ERROR_UNREACHABLE if the other side has exited */
GBytes *channel_receive(int fd, ChannelKind *kind, GError **error);
JsonNode *channel_receive_json(int fd, GError **error);

/** channel_printable: (transfer full): @text in UTF-8, without control characters */
char *channel_printable(const char *text);
