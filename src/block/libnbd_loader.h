#pragma once
#include <libnbd.h>
#include "base/error.h"

/* libnbd is loaded on first use: with libxml2 and ICU behind it, linking it takes a quarter of the
 * start-up time of every command and task. */

#define LIBNBD_FUNCTIONS(X)                                                                        \
    X(add_meta_context)                                                                            \
    X(aio_block_status)                                                                            \
    X(aio_command_completed)                                                                       \
    X(aio_pread_structured)                                                                        \
    X(block_status)                                                                                \
    X(can_trim)                                                                                    \
    X(can_meta_context)                                                                            \
    X(close)                                                                                       \
    X(connect_socket)                                                                              \
    X(connect_unix)                                                                                \
    X(create)                                                                                      \
    X(flush)                                                                                       \
    X(get_errno)                                                                                   \
    X(get_error)                                                                                   \
    X(get_size)                                                                                    \
    X(poll)                                                                                        \
    X(pread)                                                                                       \
    X(pwrite)                                                                                      \
    X(set_export_name)                                                                             \
    X(shutdown)                                                                                    \
    X(trim)                                                                                        \
    X(zero)

#define LIBNBD_POINTER(name) typeof(nbd_##name) *(name);
typedef struct {
    LIBNBD_FUNCTIONS(LIBNBD_POINTER)
} Libnbd;

/* libnbd.create() is nbd_create(). Valid once libnbd_load() has succeeded. */
extern Libnbd libnbd;

bool libnbd_load(GError **error);
