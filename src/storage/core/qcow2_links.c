#include "storage/core/qcow2_links.h"
#include <stdckdint.h>
#include <string.h>

#define EXTENSION_BACKING_FORMAT 0xe2792acaU
#define EXTENSION_DATA_FILE 0x44415441U

enum {
    AT_VERSION = 4,
    AT_BACKING_OFFSET = 8,
    AT_BACKING_LENGTH = 16,
    AT_INCOMPATIBLE_FEATURES = 72,
    AT_HEADER_LENGTH = 100,
    HEADER_V2_BYTES = 72,
    HEADER_V3_BYTES = 104,
    FEATURE_CORRUPT = 2,
    FEATURE_DATA_FILE = 4,
    EXTENSION_HEAD_BYTES = 8,
};

void
qcow2_links_clear(Qcow2Links *links)
{
    g_clear_pointer(&links->backing, g_free);
    g_clear_pointer(&links->backing_format, g_free);
    g_clear_pointer(&links->data_file, g_free);
}

static uint64_t
number_at(const uint8_t *head, size_t offset, size_t bytes)
{
    uint64_t number = 0;

    for (size_t i = 0; i < bytes; i++) {
        number = number << 8 | head[offset + i];
    }
    return number;
}

bool
qcow2_has_magic(const uint8_t *head, size_t length)
{
    return length >= HEADER_V3_BYTES && memcmp(head, "QFI\xfb", 4) == 0;
}

bool
qcow2_is_marked_corrupt(const uint8_t *head, size_t length)
{
    return qcow2_has_magic(head, length) && number_at(head, AT_VERSION, 4) >= 3
           && (number_at(head, AT_INCOMPATIBLE_FEATURES, 8) & FEATURE_CORRUPT) != 0;
}

static bool
take_text(const uint8_t *head, size_t length, uint64_t offset, uint64_t bytes, char **text)
{
    size_t end = 0;

    if (ckd_add(&end, offset, bytes) || end > length) {
        return false;
    }
    g_free(*text);
    *text =
        bytes > 0 && head[offset] != '\0' ? g_strndup((const char *)head + offset, bytes) : NULL;
    return true;
}

/* They end with type 0, or where the name of the backing file begins. */
static bool
parse_extensions(const uint8_t *head, size_t length, uint64_t end, Qcow2Links *links)
{
    bool is_v3 = number_at(head, AT_VERSION, 4) >= 3;
    bool has_data_file =
        is_v3 && (number_at(head, AT_INCOMPATIBLE_FEATURES, 8) & FEATURE_DATA_FILE);
    uint64_t at = is_v3 ? number_at(head, AT_HEADER_LENGTH, 4) : HEADER_V2_BYTES;

    while (at + EXTENSION_HEAD_BYTES <= MIN(end, length) && number_at(head, at, 4) != 0) {
        uint64_t type = number_at(head, at, 4), bytes = number_at(head, at + 4, 4);

        at += EXTENSION_HEAD_BYTES;
        if ((type == EXTENSION_BACKING_FORMAT
             && !take_text(head, length, at, bytes, &links->backing_format))
            || (type == EXTENSION_DATA_FILE && has_data_file
                && !take_text(head, length, at, bytes, &links->data_file))) {
            return false;
        }
        if (ckd_add(&at, at, (bytes + 7) / 8 * 8)) {
            return false;
        }
    }
    return !has_data_file || links->data_file != NULL;
}

bool
qcow2_links_parse(const uint8_t *head, size_t length, Qcow2Links *links, GError **error)
{
    if (!qcow2_has_magic(head, length)) {
        return true;
    }
    uint64_t offset = number_at(head, AT_BACKING_OFFSET, 8);
    uint64_t bytes = offset != 0 ? number_at(head, AT_BACKING_LENGTH, 4) : 0;

    return (take_text(head, length, offset, bytes, &links->backing)
            && parse_extensions(head, length, offset != 0 ? offset : length, links))
           || q_set_error(error, Q_ERROR_INVALID, "its qcow2 header is damaged");
}
