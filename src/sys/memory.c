#include "sys/memory.h"
#include <string.h>
#include "sys/file.h"

enum { ARCSTATS_BYTES = 64 * 1024 };

int64_t
q_meminfo_bytes(const char *meminfo, const char *key)
{
    const char *line = meminfo != NULL ? strstr(meminfo, key) : NULL;

    return line != NULL ? g_ascii_strtoll(line + strlen(key), NULL, 10) * 1024 : 0;
}

/* Each line is "NAME TYPE VALUE". */
static int64_t
arc_value(const char *arcstats, const char *name)
{
    g_autofree char *start = g_strdup_printf("\n%s ", name);
    const char *line = arcstats != NULL ? strstr(arcstats, start) : NULL;
    char *value = NULL;

    if (line == NULL) {
        return 0;
    }
    g_ascii_strtoll(line + strlen(start), &value, 10);
    return g_ascii_strtoll(value, NULL, 10);
}

int64_t
q_memory_available_from(const char *meminfo, const char *arcstats)
{
    int64_t reclaimable = MAX(arc_value(arcstats, "size") - arc_value(arcstats, "c_min"), 0);

    return MIN(q_meminfo_bytes(meminfo, "MemAvailable:") + reclaimable,
               q_meminfo_bytes(meminfo, "MemTotal:"));
}

int64_t
q_memory_available_bytes(const char *meminfo)
{
    g_autofree char *arcstats =
        q_file_read("/proc/spl/kstat/zfs/arcstats", ARCSTATS_BYTES, NULL, NULL);

    return q_memory_available_from(meminfo, arcstats);
}
