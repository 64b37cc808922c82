#include "replication/sync/sync_nbd.h"
#include <errno.h>
#include <stdckdint.h>
#include <string.h>
#include <sys/socket.h>
#include "base/numbers.h"
#include "replication/wire/stream.h"

#define GREETING_MAGIC 0x4e42444d41474943U
#define OPTION_MAGIC 0x49484156454f5054U
#define OPTION_REPLY_MAGIC 0x3e889045565a9U
#define REQUEST_MAGIC 0x25609513U
#define REPLY_MAGIC 0x67446698U
#define REPLY_UNSUPPORTED 0x80000001U

enum {
    FIXED_NEWSTYLE = 1,
    OPTION_GO = 7,
    OPTION_MAX_BYTES = 256,
    REPLY_ACK = 1,
    REPLY_INFO = 3,
    INFO_EXPORT = 0,
    INFO_BLOCK_SIZE = 3,
    /* No flush: every acknowledged write is durable. No trim: its result is undefined. */
    EXPORT_FLAGS = 1 << 0 | 1 << 6, /* HAS_FLAGS, SEND_WRITE_ZEROES */
    COMMAND_WRITE = 1,
    COMMAND_WRITE_ZEROES = 6,
    PREFERRED_BYTES = 4096,
};

static uint8_t *
put(uint8_t *to, uint64_t value, int bytes)
{
    for (int i = 0; i < bytes; i++) {
        *to++ = (uint8_t)(value >> 8 * (bytes - 1 - i));
    }
    return to;
}

static bool
read_all(int fd, void *buffer, size_t length)
{
    for (size_t done = 0; done < length;) {
        ssize_t got = recv(fd, (char *)buffer + done, length - done, MSG_WAITALL);

        if (got == 0 || (got < 0 && errno != EINTR)) {
            return false;
        }
        done += (size_t)MAX(got, 0);
    }
    return true;
}

/* A few bytes always fit into the socket: QEMU has at most 16 requests in flight. */
static bool
send_bytes(int fd, const uint8_t *begin, const uint8_t *end)
{
    return send(fd, begin, (size_t)(end - begin), MSG_NOSIGNAL) == end - begin;
}

static uint8_t *
put_option_reply(uint8_t *to, uint32_t option, uint32_t type, uint32_t length)
{
    return put(put(put(put(to, OPTION_REPLY_MAGIC, 8), option, 4), type, 4), length, 4);
}

char *
sync_nbd_export(uint32_t volume, uint64_t size_bytes)
{
    return g_strdup_printf("%u-%" G_GUINT64_FORMAT, volume, size_bytes);
}

static bool
open_export(int fd, const uint8_t *data, size_t length, uint32_t *volume)
{
    size_t end = 0;

    if (length < 4 || ckd_add(&end, 4, q_big_endian(data, 4)) || end > length) {
        return false;
    }
    g_autofree char *name = g_strndup((const char *)data + 4, q_big_endian(data, 4));
    g_auto(GStrv) parts = g_strsplit(name, "-", 2);
    guint64 number = 0, size_bytes = 0;
    uint8_t reply[128], *at = reply;

    if (g_strv_length(parts) != 2
        || !g_ascii_string_to_unsigned(parts[0], 10, 0, G_MAXUINT32, &number, NULL)
        || !g_ascii_string_to_unsigned(parts[1], 10, 0, G_MAXINT64, &size_bytes, NULL)) {
        return false;
    }
    *volume = (uint32_t)number;
    at = put_option_reply(at, OPTION_GO, REPLY_INFO, 12);
    at = put(put(put(at, INFO_EXPORT, 2), size_bytes, 8), EXPORT_FLAGS, 2);
    at = put_option_reply(at, OPTION_GO, REPLY_INFO, 14);
    at = put(put(put(at, INFO_BLOCK_SIZE, 2), 1, 4), PREFERRED_BYTES, 4);
    at = put(at, REPLICATION_PAYLOAD_MAX, 4);
    return send_bytes(fd, reply, put_option_reply(at, OPTION_GO, REPLY_ACK, 0));
}

bool
sync_nbd_handshake(int fd, uint32_t *volume)
{
    uint8_t head[20], data[OPTION_MAX_BYTES];
    uint8_t *end = put(put(put(head, GREETING_MAGIC, 8), OPTION_MAGIC, 8), FIXED_NEWSTYLE, 2);

    if (!send_bytes(fd, head, end) || !read_all(fd, head, 4)) {
        return false;
    }
    while (read_all(fd, head, 16) && q_big_endian(head, 8) == OPTION_MAGIC) {
        uint32_t option = (uint32_t)q_big_endian(head + 8, 4);
        size_t length = q_big_endian(head + 12, 4);

        if (length > sizeof data || !read_all(fd, data, length)) {
            return false;
        }
        if (option == OPTION_GO) {
            return open_export(fd, data, length, volume);
        }
        if (!send_bytes(fd, head, put_option_reply(head, option, REPLY_UNSUPPORTED, 0))) {
            return false;
        }
    }
    return false;
}

bool
sync_nbd_receive(int fd, SyncNbdWrite *write, uint8_t *buffer)
{
    uint8_t head[28];

    if (!read_all(fd, head, sizeof head) || q_big_endian(head, 4) != REQUEST_MAGIC) {
        return false;
    }
    uint64_t command = q_big_endian(head + 6, 2);
    *write = (SyncNbdWrite){ .cookie = q_big_endian(head + 8, 8),
                             .offset = q_big_endian(head + 16, 8),
                             .length = (uint32_t)q_big_endian(head + 24, 4),
                             .is_zero = command == COMMAND_WRITE_ZEROES };
    int64_t end = 0;
    if (ckd_add(&end, write->offset, write->length)) {
        return false;
    }
    return write->is_zero
           || (command == COMMAND_WRITE && write->length <= REPLICATION_PAYLOAD_MAX
               && read_all(fd, buffer, write->length));
}

void
sync_nbd_complete(int fd, uint64_t cookie)
{
    uint8_t reply[16];

    send_bytes(fd, reply, put(put(put(reply, REPLY_MAGIC, 4), 0, 4), cookie, 8));
}
