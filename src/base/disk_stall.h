#pragma once
#include <string.h>

/*
 * A stall is the one cause of the node condition "cannot-write" that ends by itself, and that tends
 * to recur, as on a disk that is busy with a backup. Every release publishes it with this text.
 */
#define DISK_STALL_TEXT "the system disk does not respond"

/* A stall that begins within this time of the previous one belongs to the same incident. */
#define DISK_STALL_QUIET_MS (10 * 60 * 1000)

/** disk_stall_is_cause: @cause: (nullable): the text of a condition "cannot-write" */
static inline bool
disk_stall_is_cause(const char *cause)
{
    return cause != NULL && strcmp(cause, DISK_STALL_TEXT) == 0;
}
