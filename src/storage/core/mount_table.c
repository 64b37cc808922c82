#include "storage/core/mount_table.h"
#include <string.h>

void
mount_entry_clear(MountEntry *entry)
{
    g_free(entry->point);
    g_free(entry->type);
    g_free(entry->source);
    g_free(entry->options);
    *entry = (MountEntry){ 0 };
}

/* A line is "ID PARENT DEVICE ROOT MOUNTPOINT OPTIONS [TAG…] - TYPE SOURCE OPTIONS" (proc(5)). */
bool
mount_table_find(const char *mountinfo, const char *path, MountEntry *entry)
{
    g_auto(GStrv) lines = g_strsplit(mountinfo, "\n", -1);
    size_t longest = 0;

    for (char **line = lines; *line != NULL; line++) {
        g_auto(GStrv) fields = g_strsplit(*line, " ", 6);
        const char *dash = g_strv_length(fields) == 6 ? strstr(fields[5], " - ") : NULL;

        if (dash == NULL) {
            continue;
        }
        g_autofree char *point = g_strcompress(fields[4]);
        g_auto(GStrv) rest = g_strsplit(dash + strlen(" - "), " ", 3);
        size_t length = strlen(point);

        /* Of two mounts on one directory the later one counts. */
        if (g_strv_length(rest) == 3 && length >= longest && g_str_has_prefix(path, point)
            && (length == 1 || path[length] == '/' || path[length] == '\0')) {
            longest = length;
            mount_entry_clear(entry);
            *entry = (MountEntry){ g_steal_pointer(&point), g_strdup(rest[0]),
                                   g_strcompress(rest[1]), g_strdup(rest[2]) };
        }
    }
    return entry->point != NULL;
}

/* The first is of ext4, btrfs and f2fs, the second of f2fs, and the others of overlayfs. */
const char *
mount_entry_no_flush_option(const MountEntry *entry)
{
    static const char *const known[] = { "nobarrier", "fsync_mode=nobarrier", "volatile",
                                         "fsync=volatile" };
    g_auto(GStrv) options = g_strsplit(entry->options, ",", -1);

    for (size_t i = 0; i < G_N_ELEMENTS(known); i++) {
        if (g_strv_contains((const char *const *)options, known[i])) {
            return known[i];
        }
    }
    return NULL;
}
