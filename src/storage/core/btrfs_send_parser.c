#include "storage/core/btrfs_send_parser.h"
#include <string.h>

/* The stream's header is the magic and a version of 4 bytes. A command has the length of its
 * attributes (4), its type (2) and a checksum (4); an attribute its type (2) and length (2). */
#define STREAM_MAGIC "btrfs-stream"
enum { STREAM_HEADER_BYTES = sizeof STREAM_MAGIC + 4, COMMAND_HEADER_BYTES = 10 };
enum { ATTRIBUTE_HEADER_BYTES = 4 };

enum {
    SNAPSHOT = 2,
    MAKE_FILE = 3, /* from here to REMOVE_DIRECTORY, commands create, rename and remove names */
    REMOVE_DIRECTORY = 12,
    SET_XATTR = 13,
    REMOVE_XATTR = 14,
    CLONE = 16,
    TRUNCATE = 17,
    CHMOD = 18,
    CHOWN = 19,
    UTIMES = 20,
    END = 21,
    UPDATE_EXTENT = 22,
};

enum { SIZE = 4, PATH = 15, PATH_TO = 16, FILE_OFFSET = 18, CLONE_LENGTH = 24, ATTRIBUTES = 25 };

typedef struct {
    const uint8_t *value; /* NULL: absent */
    size_t length;
} Attribute;

static uint64_t
little_endian(const uint8_t *bytes, size_t length)
{
    uint64_t value = 0;

    while (length > 0) {
        value = value << 8 | bytes[--length];
    }
    return value;
}

static bool
invalid(GError **error, const char *what)
{
    return q_set_error(error, Q_ERROR_INVALID, "the btrfs stream %s", what);
}

static uint64_t
wanted_bytes(const BtrfsSendParser *parser)
{
    if (!parser->has_header) {
        return STREAM_HEADER_BYTES;
    }
    return COMMAND_HEADER_BYTES
           + (parser->filled >= COMMAND_HEADER_BYTES ? little_endian(parser->command, 4) : 0);
}

static bool
take_header(BtrfsSendParser *parser, GError **error)
{
    unsigned version = little_endian(parser->command + sizeof STREAM_MAGIC, 4);

    if (memcmp(parser->command, STREAM_MAGIC, sizeof STREAM_MAGIC) != 0) {
        return invalid(error, "has no valid header");
    }
    parser->has_header = true;
    return version == 1
           || q_set_error(error, Q_ERROR_UNSUPPORTED, "the btrfs stream has the unknown version %u",
                          version);
}

static bool
read_attributes(const BtrfsSendParser *parser, Attribute *attributes)
{
    size_t at = COMMAND_HEADER_BYTES;

    while (at + ATTRIBUTE_HEADER_BYTES <= parser->filled) {
        const uint8_t *header = parser->command + at;
        size_t type = little_endian(header, 2), length = little_endian(header + 2, 2);

        if (type >= ATTRIBUTES) {
            return false;
        }
        attributes[type] = (Attribute){ header + ATTRIBUTE_HEADER_BYTES, length };
        at += ATTRIBUTE_HEADER_BYTES + length;
    }
    return at == parser->filled;
}

static bool
names_file(const BtrfsSendParser *parser, const Attribute *path)
{
    return path->value != NULL && path->length == strlen(parser->file)
           && memcmp(path->value, parser->file, path->length) == 0;
}

static bool
take_extent(BtrfsSendParser *parser, const Attribute *offset, const Attribute *length,
            GError **error)
{
    if (offset->length != 8 || length->length != 8) {
        return invalid(error, "has an extent without an offset or a length");
    }
    change_set_add_written(parser->changes, little_endian(offset->value, 8),
                           MAX(little_endian(length->value, 8), 1));
    return true;
}

static bool
take_command(BtrfsSendParser *parser, GError **error)
{
    unsigned type = little_endian(parser->command + 4, 2);
    Attribute attributes[ATTRIBUTES] = { 0 };

    if (!read_attributes(parser, attributes)) {
        return invalid(error, "has a malformed command");
    }
    if (!parser->has_begun) {
        parser->has_begun = true;
        return type == SNAPSHOT || invalid(error, "is not incremental");
    }
    bool is_file = names_file(parser, &attributes[PATH]);
    if (type >= MAKE_FILE && type <= REMOVE_DIRECTORY) {
        if (is_file || names_file(parser, &attributes[PATH_TO])) {
            change_set_add_written(parser->changes, 0, G_MAXUINT64);
        }
        return true;
    }
    switch (type) {
    case UPDATE_EXTENT:
    case CLONE:
        if (!is_file) { /* the path may be a hard link to the file */
            change_set_add_written(parser->changes, 0, G_MAXUINT64);
        }
        return take_extent(parser, &attributes[FILE_OFFSET],
                           &attributes[type == CLONE ? CLONE_LENGTH : SIZE], error);
    case END:
        parser->has_ended = true;
        return true;
    case TRUNCATE: /* to the size that the file has in the snapshot */
    case SET_XATTR:
    case REMOVE_XATTR:
    case CHMOD:
    case CHOWN:
    case UTIMES:
        return true;
    default:
        return q_set_error(error, Q_ERROR_INVALID,
                           "the btrfs stream has a command of the unexpected type %u", type);
    }
}

bool
btrfs_send_parser_feed(BtrfsSendParser *parser, const uint8_t *bytes, size_t length, GError **error)
{
    for (size_t at = 0, step; at < length; at += step) {
        if (parser->has_ended) {
            return invalid(error, "continues after its end");
        }
        step = MIN(wanted_bytes(parser) - parser->filled, length - at);
        memcpy(parser->command + parser->filled, bytes + at, step);
        parser->filled += step;
        if (wanted_bytes(parser) > sizeof parser->command) {
            return invalid(error, "has an oversized command");
        }
        if (parser->filled < wanted_bytes(parser)) {
            continue;
        }
        if (!(parser->has_header ? take_command(parser, error) : take_header(parser, error))) {
            return false;
        }
        parser->filled = 0;
    }
    return true;
}

bool
btrfs_send_parser_end(const BtrfsSendParser *parser, GError **error)
{
    return parser->has_ended || invalid(error, "is truncated");
}
