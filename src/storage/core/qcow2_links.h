#pragma once
#include "base/error.h"

/* The other files that the header of a qcow2 image names.
 * Source: QEMU's documentation, interop/qcow2. */
typedef struct {
    char *backing, *backing_format, *data_file; /* each (nullable) */
} Qcow2Links;

void qcow2_links_clear(Qcow2Links *links);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Qcow2Links, qcow2_links_clear)

enum { QCOW2_HEAD_BYTES = 512 }; /* suffice for the next two */

bool qcow2_has_magic(const uint8_t *head, size_t length);
bool qcow2_is_marked_corrupt(const uint8_t *head, size_t length); /* QEMU does not write to it */

/** qcow2_links_parse: @head: the start of a file; one that is not qcow2 names nothing.
 *  Errors: Q_ERROR_INVALID: a name lies outside of @head */
bool qcow2_links_parse(const uint8_t *head, size_t length, Qcow2Links *links, GError **error);
