#include "storage/node/share_mounts.h"
#include <mntent.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "base/network_fs.h"
#include "base/property_string.h"

constexpr int MOUNT_LINE_BYTES = 16384;

/* A thread's latest reading. Its open file reports a change of the mounts: proc_pid_mounts(5). */
typedef struct {
    FILE *table; /* (nullable) */
    pid_t pid;
    ino_t namespace;
    ShareMounts mounts;
} Reading;

void
share_mounts_clear(ShareMounts *mounts)
{
    g_ptr_array_unref(mounts->shares);
    g_ptr_array_unref(mounts->fuse);
    g_ptr_array_unref(mounts->private);
}

/* A child may have closed its parent's file, and have another with that number. */
static void
reading_free(gpointer data)
{
    Reading *reading = data;

    if (reading->table != nullptr && reading->pid == getpid()) {
        endmntent(reading->table);
    }
    share_mounts_clear(&reading->mounts);
    g_free(reading);
}

static bool
is_share_type(const char *type)
{
    return q_network_fs_of(type) != Q_NETWORK_FS_NONE
           || q_is_word_of("beegfs lustre fuse.glusterfs fuse.rclone fuse.sshfs", type);
}

/* A share that is the root file system already decides what root runs. */
static Reading *
reading_new(ino_t namespace)
{
    Reading *reading = g_new(Reading, 1);
    ShareMounts mounts = { g_ptr_array_new_with_free_func(g_free),
                           g_ptr_array_new_with_free_func(g_free),
                           g_ptr_array_new_with_free_func(g_free) };
    char line[MOUNT_LINE_BYTES];
    struct mntent entry;

    *reading =
        (Reading){ setmntent("/proc/thread-self/mounts", "re"), getpid(), namespace, mounts };
    if (reading->table == nullptr) {
        g_ptr_array_add(mounts.shares, g_strdup("/")); /* any directory may be on a share */
        return reading;
    }
    while (getmntent_r(reading->table, &entry, line, sizeof line) != nullptr) {
        if (g_str_has_prefix(entry.mnt_type, "fuse") && hasmntopt(&entry, "allow_other") == nullptr
            && strcmp(entry.mnt_dir, "/") != 0) {
            g_ptr_array_add(mounts.private, g_strdup(entry.mnt_dir));
        }
        if (is_share_type(entry.mnt_type) && strcmp(entry.mnt_dir, "/") != 0) {
            g_ptr_array_add(mounts.shares, g_strdup(entry.mnt_dir));
        } else if (g_str_has_prefix(entry.mnt_type, "fuse")) {
            g_ptr_array_add(mounts.fuse, g_strdup(entry.mnt_dir));
        }
    }
    return reading;
}

ShareMounts
share_mounts_read(void)
{
    static GPrivate latest = G_PRIVATE_INIT(reading_free);
    Reading *reading = g_private_get(&latest);
    struct stat namespace = {};
    bool is_current = stat("/proc/thread-self/ns/mnt", &namespace) == 0 && reading != nullptr
                      && reading->table != nullptr && reading->pid == getpid()
                      && reading->namespace == namespace.st_ino
                      && poll(&(struct pollfd){ fileno(reading->table), POLLPRI }, 1, 0) == 0;

    if (!is_current) {
        reading = reading_new(namespace.st_ino);
        g_private_replace(&latest, reading);
    }
    return (ShareMounts){ g_ptr_array_ref(reading->mounts.shares),
                          g_ptr_array_ref(reading->mounts.fuse),
                          g_ptr_array_ref(reading->mounts.private) };
}
