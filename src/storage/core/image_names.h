#pragma once
#include "base/error.h"

/* The other files that QEMU opens because an image's header names them. */

typedef enum { IMAGE_BACKING_FILE, IMAGE_DATA_FILE, IMAGE_EXTENT } ImageRole;

typedef struct {
    ImageRole role;
    char *name;   /* as the header has it */
    char *format; /* "raw", "qcow2" or "vmdk"; NULL: QEMU guesses it */
} ImageName;

enum { IMAGE_HEAD_MAX_BYTES = 2 << 20 }; /* the largest cluster of qcow2 */

/**
 * image_names_parse:
 * @format: as which QEMU opens the image. Only "qcow2" and "vmdk" name anything.
 * @head: the image's first IMAGE_HEAD_MAX_BYTES, or all of a shorter one
 *
 * Errors: Q_ERROR_INVALID if it is not certain what QEMU would open. The message continues a
 *   sentence whose subject is the image.
 *
 * Returns: (transfer full) (element-type ImageName)
 */
GPtrArray *image_names_parse(const char *format, const uint8_t *head, size_t length,
                             GError **error);
