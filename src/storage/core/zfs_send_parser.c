#include "storage/core/zfs_send_parser.h"
#include <inttypes.h>
#include <string.h>

#define STREAM_MAGIC UINT64_C(0x2F5BACBAC)

/* The other types occur only in deduplicated, embedded, raw and redacted streams. */
enum { BEGIN = 0, OBJECT = 1, FREE_OBJECTS = 2, WRITE = 3, FREE = 4, END = 5, SPILL = 7 };

/* Offsets in a record. Every record but BEGIN and END has its (first) object at AT_OBJECT. */
enum { AT_TYPE = 0, AT_OBJECT = 8 };
enum { BEGIN_PAYLOAD = 4, BEGIN_MAGIC = 8, BEGIN_VERSION = 16, BEGIN_KIND = 32, BEGIN_BASE = 48 };
enum { OBJECT_KIND = 16, OBJECT_BONUS_KIND = 20, OBJECT_BONUS_LENGTH = 28 };
enum { WRITE_KIND = 16, WRITE_OFFSET = 24, WRITE_LENGTH = 32, WRITE_COMPRESSION = 50 };
enum { FREE_OFFSET = 16, FREE_LENGTH = 24, FREE_OBJECTS_COUNT = 16, SPILL_LENGTH = 16 };

enum { DATASET_FILE_SYSTEM = 2, DATASET_ZVOL = 3, SINGLE_STREAM = 1 };
enum { KIND_ZNODE = 17, KIND_FILE = 19, KIND_DIRECTORY = 20, KIND_ZVOL = 23 };
enum { ZNODE_SIZE = 80, PAYLOAD_MAX_BYTES = 16 << 20 };

/* Spill blocks, large blocks and large dnodes leave the records as they are. */
enum { KNOWN_FEATURES = 1 << 2 | 1 << 19 | 1 << 23, FEATURE_RESUMING = 1 << 20 };

static uint32_t
get32(const ZfsSendParser *parser, size_t at)
{
    uint32_t value;

    memcpy(&value, parser->record + at, sizeof value);
    return value;
}

static uint64_t
get64(const ZfsSendParser *parser, size_t at)
{
    uint64_t value;

    memcpy(&value, parser->record + at, sizeof value);
    return value;
}

static bool
invalid(GError **error, const char *what)
{
    return q_set_error(error, Q_ERROR_INVALID, "the ZFS stream %s", what);
}

static uint64_t
disk_object(const ZfsSendParser *parser)
{
    return parser->file_object != 0 ? parser->file_object : ZFS_ZVOL_OBJECT;
}

static uint32_t
disk_kind(const ZfsSendParser *parser)
{
    return parser->file_object != 0 ? KIND_FILE : KIND_ZVOL;
}

/* Only BEGIN is sure to state this in its header. */
static uint64_t
payload_bytes(const ZfsSendParser *parser)
{
    switch (get32(parser, AT_TYPE)) {
    case BEGIN:
        return get32(parser, BEGIN_PAYLOAD);
    case OBJECT:
        return ((uint64_t)get32(parser, OBJECT_BONUS_LENGTH) + 7) / 8 * 8;
    case WRITE:
        return get64(parser, WRITE_LENGTH);
    case SPILL:
        return get64(parser, SPILL_LENGTH);
    default:
        return 0;
    }
}

/* A record is read with the start of an object's bonus buffer, which has a file's size. */
static size_t
wanted_bytes(const ZfsSendParser *parser)
{
    bool is_object = parser->filled >= ZFS_RECORD_BYTES && get32(parser, AT_TYPE) == OBJECT;

    return ZFS_RECORD_BYTES + (is_object ? MIN(payload_bytes(parser), ZFS_BONUS_KEPT_BYTES) : 0);
}

static bool
take_begin(ZfsSendParser *parser, GError **error)
{
    uint64_t version = get64(parser, BEGIN_VERSION);
    uint64_t features = version >> 2 & ~(uint64_t)(parser->is_full ? FEATURE_RESUMING : 0);
    uint32_t kind = parser->file_object != 0 ? DATASET_FILE_SYSTEM : DATASET_ZVOL;

    if (get32(parser, AT_TYPE) != BEGIN || get64(parser, BEGIN_MAGIC) != STREAM_MAGIC) {
        return invalid(error, "has no valid header");
    }
    if ((features & ~(uint64_t)KNOWN_FEATURES) != 0) {
        return q_set_error(error, Q_ERROR_UNSUPPORTED,
                           "the ZFS stream has the unknown feature flags 0x%" PRIx64,
                           features & ~(uint64_t)KNOWN_FEATURES);
    }
    if ((version & 3) != SINGLE_STREAM || (get64(parser, BEGIN_BASE) == 0) != parser->is_full) {
        return invalid(error, "is not of the requested kind");
    }
    parser->has_begun = true;
    return get32(parser, BEGIN_KIND) == kind || invalid(error, "is of another type of dataset");
}

/* The disk's object is missing or is something else, or another object could be the disk. */
static bool
note_ambiguity(ZfsSendParser *parser, GError **error)
{
    parser->is_ambiguous = true;
    return parser->file_object != 0 || invalid(error, "does not have the objects of a zvol");
}

static bool
take_object(ZfsSendParser *parser, GError **error)
{
    bool is_disk = get64(parser, AT_OBJECT) == disk_object(parser);

    if (is_disk != (get32(parser, OBJECT_KIND) == disk_kind(parser))) {
        return note_ambiguity(parser, error);
    }
    if (!is_disk || parser->file_object == 0) {
        return true;
    }
    if (get32(parser, OBJECT_BONUS_KIND) != KIND_ZNODE || parser->filled < sizeof parser->record) {
        return q_set_error(error, Q_ERROR_UNSUPPORTED,
                           "the ZFS stream has file attributes in an unknown layout");
    }
    parser->has_file = true;
    parser->file_bytes = get64(parser, ZFS_RECORD_BYTES + ZNODE_SIZE);
    return true;
}

static bool
take_write(ZfsSendParser *parser, GError **error)
{
    if (parser->record[WRITE_COMPRESSION] != 0) {
        return invalid(error, "has a compressed block");
    }
    if (get64(parser, AT_OBJECT) == disk_object(parser)) {
        uint64_t offset = get64(parser, WRITE_OFFSET), length = get64(parser, WRITE_LENGTH);

        change_set_add_written(parser->changes, offset, length);
        parser->written_end = MAX(parser->written_end, offset + length);
        return true;
    }
    return get32(parser, WRITE_KIND) != KIND_DIRECTORY || note_ambiguity(parser, error);
}

static bool
take_record(ZfsSendParser *parser, GError **error)
{
    uint64_t object = get64(parser, AT_OBJECT), disk = disk_object(parser);

    if (!parser->has_begun) {
        return take_begin(parser, error);
    }
    switch (get32(parser, AT_TYPE)) {
    case OBJECT:
        return take_object(parser, error);
    case WRITE:
        return take_write(parser, error);
    case FREE:
        if (object == disk) {
            change_set_add_hole(parser->changes, get64(parser, FREE_OFFSET),
                                get64(parser, FREE_LENGTH));
        }
        return true;
    case FREE_OBJECTS:
        return disk < object || disk - object >= get64(parser, FREE_OBJECTS_COUNT)
               || note_ambiguity(parser, error);
    case SPILL:
        return true;
    case END:
        parser->has_ended = true;
        return true;
    default:
        return q_set_error(error, Q_ERROR_INVALID,
                           "the ZFS stream has a record of the unexpected type %u",
                           get32(parser, AT_TYPE));
    }
}

bool
zfs_send_parser_feed(ZfsSendParser *parser, const uint8_t *bytes, size_t length, GError **error)
{
    for (size_t at = 0, step; at < length; at += step) {
        if (parser->has_ended) {
            return invalid(error, "continues after its end");
        }
        if (parser->skip_bytes > 0) {
            step = MIN(parser->skip_bytes, length - at);
            parser->skip_bytes -= step;
            continue;
        }
        step = MIN(wanted_bytes(parser) - parser->filled, length - at);
        memcpy(parser->record + parser->filled, bytes + at, step);
        parser->filled += step;
        if (parser->filled < wanted_bytes(parser)) {
            continue;
        }
        if (!take_record(parser, error)) {
            return false;
        }
        if (payload_bytes(parser) > PAYLOAD_MAX_BYTES) {
            return invalid(error, "has an oversized record");
        }
        parser->skip_bytes = ZFS_RECORD_BYTES + payload_bytes(parser) - parser->filled;
        parser->filled = 0;
    }
    return true;
}

bool
zfs_send_parser_end(const ZfsSendParser *parser, GError **error)
{
    bool has_changes = parser->changes->written->len + parser->changes->holes->len > 0;

    if (!parser->has_ended) {
        return invalid(error, "is truncated");
    }
    return parser->file_object == 0 || parser->has_file || parser->is_ambiguous || !has_changes
           || invalid(error, "changes the image without stating its size");
}
