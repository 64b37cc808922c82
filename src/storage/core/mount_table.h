#pragma once
#include <glib.h>

/* One line of /proc/self/mountinfo. */
typedef struct {
    char *point, *type, *source;
    char *options; /* of the file system, separated by commas */
} MountEntry;

void mount_entry_clear(MountEntry *entry);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(MountEntry, mount_entry_clear)

/** mount_table_find: the mount that holds the absolute @path. @entry: (inout): zeroed before */
bool mount_table_find(const char *mountinfo, const char *path, MountEntry *entry);

/** mount_entry_no_flush_option: (nullable): the option by which fsync() does not reach the disk */
const char *mount_entry_no_flush_option(const MountEntry *entry);
