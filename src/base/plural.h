#pragma once
#include <stdint.h>

/** q_plural: the form of a word that fits @count: "%d %s", count, q_plural(count, "disk", "disks")
 */
static inline const char *
q_plural(int64_t count, const char *one, const char *several)
{
    return count == 1 ? one : several;
}
