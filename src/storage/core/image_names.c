#include "storage/core/image_names.h"
#include <string.h>
#include "base/numbers.h"
#include "base/property_string.h"

/* Sources: QEMU's documentation, "Qcow2 Image File Format"; VMware, "Virtual Disk Format 1.1". */

enum {
    QCOW2_VERSION_AT = 4,
    QCOW2_BACKING_OFFSET_AT = 8,
    QCOW2_BACKING_LENGTH_AT = 16,
    QCOW2_CLUSTER_BITS_AT = 20,
    QCOW2_HEADER_LENGTH_AT = 100,
    QCOW2_V2_HEADER_BYTES = 72,
    QCOW2_V3_HEADER_BYTES = 104,
    QCOW2_MAX_CLUSTER_BITS = 21,
    VMDK_CAPACITY_AT = 12,
    VMDK_HEADER_BYTES = 512,
    VMDK_DESCRIPTOR_END = 21 * 512, /* of the descriptor inside a sparse image */
};
#define QCOW2_BACKING_FORMAT 0xe2792acaU
#define QCOW2_DATA_FILE 0x44415441U

static void
image_name_free(gpointer data)
{
    ImageName *name = data;

    g_free(name->name);
    g_free(name->format);
    g_free(name);
}

/* @name: (transfer full) */
static void
add_name(GPtrArray *names, ImageRole role, char *name, const char *format)
{
    ImageName *added = g_new(ImageName, 1);

    added->role = role;
    added->name = name;
    added->format = g_strdup(format);
    g_ptr_array_add(names, added);
}

static bool
refuse_header(const char *format, GError **error)
{
    return q_set_error(error, Q_ERROR_INVALID, "has no valid %s header", format);
}

/* @backing_format: (out) (transfer full) (nullable) */
static bool
parse_extensions(const uint8_t *head, uint64_t at, uint64_t end, GPtrArray *names,
                 char **backing_format, GError **error)
{
    while (at < end) {
        if (end - at < 8) {
            return refuse_header("qcow2", error);
        }
        uint64_t type = q_big_endian(head + at, 4), length = q_big_endian(head + at + 4, 4);
        const char *text = (const char *)head + at + 8;

        if (type == 0) {
            break;
        }
        if (length > end - at - 8) {
            return refuse_header("qcow2", error);
        }
        if (type == QCOW2_DATA_FILE) {
            add_name(names, IMAGE_DATA_FILE, g_strndup(text, length), "raw");
        } else if (type == QCOW2_BACKING_FORMAT) {
            g_free(*backing_format);
            *backing_format = g_strndup(text, length);
        }
        at += 8 + (length + 7) / 8 * 8;
    }
    return true;
}

static bool
parse_qcow2(const uint8_t *head, size_t length, GPtrArray *names, GError **error)
{
    if (length < QCOW2_V3_HEADER_BYTES || memcmp(head, "QFI\xfb", 4) != 0) {
        return refuse_header("qcow2", error);
    }
    uint64_t version = q_big_endian(head + QCOW2_VERSION_AT, 4);
    uint64_t cluster_bits = q_big_endian(head + QCOW2_CLUSTER_BITS_AT, 4);
    uint64_t backing_at = q_big_endian(head + QCOW2_BACKING_OFFSET_AT, 8);
    uint64_t backing_bytes = backing_at != 0 ? q_big_endian(head + QCOW2_BACKING_LENGTH_AT, 4) : 0;
    uint64_t first =
        version == 2 ? QCOW2_V2_HEADER_BYTES : q_big_endian(head + QCOW2_HEADER_LENGTH_AT, 4);
    g_autofree char *format = NULL;

    if (version < 2 || version > 3 || cluster_bits > QCOW2_MAX_CLUSTER_BITS || backing_at > length
        || backing_bytes > length - backing_at) {
        return refuse_header("qcow2", error);
    }
    uint64_t end = backing_at != 0 ? backing_at : MIN(length, UINT64_C(1) << cluster_bits);
    if (!parse_extensions(head, first, end, names, &format, error)) {
        return false;
    }
    if (backing_bytes == 0 || head[backing_at] == '\0') {
        return true;
    }
    /* Other formats name files in other ways. */
    if (format != NULL && !q_matches("raw|qcow2|vmdk", format)) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "does not state raw, qcow2 or vmdk as the format of its backing file");
    }
    add_name(names, IMAGE_BACKING_FILE, g_strndup((const char *)head + backing_at, backing_bytes),
             format);
    return true;
}

/* RW 4192256 FLAT "disk-flat.vmdk" 0
 * QEMU reads such lines leniently, so every line that could begin one has to be well formed. */
static bool
parse_descriptor(const char *text, GPtrArray *names, GError **error)
{
    g_auto(GStrv) lines = g_strsplit(text, "\n", -1);

    for (char **line = lines; *line != NULL; line++) {
        if (!g_str_has_prefix(*line + strspn(*line, " \t\r\v\f"), "RW")) {
            continue;
        }
        if (!q_matches("RW \\d+ (FLAT|VMFS|SPARSE) \"[^\"\\r]+\"( \\d+)?", g_strstrip(*line))) {
            return q_set_error(error, Q_ERROR_INVALID, "has an extent of an unknown kind");
        }
        g_auto(GStrv) parts = g_strsplit(*line, "\"", 3);
        add_name(names, IMAGE_EXTENT, g_strdup(parts[1]),
                 g_str_has_suffix(parts[0], "SPARSE ") ? "vmdk" : "raw");
    }
    return true;
}

static bool
parse_vmdk(const uint8_t *head, size_t length, GPtrArray *names, GError **error)
{
    static const char parent[] = "parentFileNameHint";
    bool is_sparse = length >= VMDK_HEADER_BYTES && memcmp(head, "KDMV", 4) == 0;

    if (memmem(head, is_sparse ? MIN(length, VMDK_DESCRIPTOR_END) : length, parent, strlen(parent))
        != NULL) {
        return q_set_error(error, Q_ERROR_INVALID, "is a VMDK image with a parent");
    }
    if (is_sparse) {
        /* Without a capacity it stands for a descriptor, which can be anywhere in the file. */
        return q_big_endian(head + VMDK_CAPACITY_AT, 8) != 0 || refuse_header("VMDK", error);
    }
    g_autofree char *text = g_strndup((const char *)head, length);
    if (length >= IMAGE_HEAD_MAX_BYTES || !g_str_has_prefix(text, "# Disk DescriptorFile")) {
        return refuse_header("VMDK", error);
    }
    return parse_descriptor(text, names, error);
}

GPtrArray *
image_names_parse(const char *format, const uint8_t *head, size_t length, GError **error)
{
    g_autoptr(GPtrArray) names = g_ptr_array_new_with_free_func(image_name_free);

    /* A new volume is empty until qemu-img has written its header. */
    if (length > 0
        && ((strcmp(format, "qcow2") == 0 && !parse_qcow2(head, length, names, error))
            || (strcmp(format, "vmdk") == 0 && !parse_vmdk(head, length, names, error)))) {
        return NULL;
    }
    return g_steal_pointer(&names);
}
