#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>
#include "guest/core/qemu_args.h"
#include "guest/volume/live_restore_priv.h"
#include "sys/fd.h"

/* The overlays that take the guest's writes during a live restore. */

bool
live_restore_make_directory(LiveRestore *restore, const char *parent, GError **error)
{
    g_autofree char *entry =
        g_strdup_printf(LIVE_RESTORE_INDEX_DIR "/%u-%s", restore->vmid, restore->id);

    restore->directory = parent != NULL ? g_strdup_printf("%s/.live-restore-%u-%s", parent,
                                                          restore->vmid, restore->id)
                                        : g_strdup(entry);
    return q_file_make_dir(LIVE_RESTORE_INDEX_DIR, 0700, error)
           && (parent == NULL
               || (q_file_make_dir(parent, 0755, error)
                   && (symlink(restore->directory, entry) == 0
                       || q_set_error_errno(error, errno, "cannot create '%s'", entry))))
           && q_file_make_dir(restore->directory, 0700, error)
           && q_sync_path(Q_STATE_DIR, O_DIRECTORY, error)
           && q_sync_path(LIVE_RESTORE_INDEX_DIR, O_DIRECTORY, error)
           && (parent == NULL || q_sync_path(parent, O_DIRECTORY, error));
}

char *
live_restore_overlay(const LiveRestore *restore, const char *key)
{
    return g_strdup_printf("%s/%s.qcow2", restore->directory, key);
}

static char *
copied_path(const LiveRestore *restore, const char *key)
{
    return g_strdup_printf("%s/%s.copied", restore->directory, key);
}

bool
live_restore_is_copied(const LiveRestore *restore, const char *key)
{
    g_autofree char *path = copied_path(restore, key);

    return access(path, F_OK) == 0;
}

bool
live_restore_is_complete(const LiveRestore *restore)
{
    for (guint i = 0; i < restore->drives->len; i++) {
        if (!live_restore_is_copied(restore, restore->drives->pdata[i])) {
            return false;
        }
    }
    return true;
}

/* A rename needs no space. */
bool
live_restore_mark_copied(const LiveRestore *restore, const char *key, GError **error)
{
    g_autofree char *overlay = live_restore_overlay(restore, key);
    g_autofree char *copied = copied_path(restore, key);

    return (access(copied, F_OK) == 0 || rename(overlay, copied) == 0
            || q_set_error_errno(error, errno, "cannot rename '%s'", overlay))
           && q_sync_path(restore->directory, O_DIRECTORY, error);
}

void
live_restore_free_overlay(const LiveRestore *restore, const char *key)
{
    g_autofree char *copied = copied_path(restore, key);

    Q_BEST_EFFORT(truncate(copied, 0));
}

static bool
use_overlay(const LiveRestore *restore, const char *key, GuestVolume *volume, GError **error)
{
    g_autofree char *path = live_restore_overlay(restore, key);
    int fd = open(path, O_RDONLY | O_DIRECT | O_CLOEXEC);
    bool cached = fd < 0 && errno == EINVAL;

    if (fd >= 0) {
        close(fd);
    } else if (!cached) {
        return q_set_error_errno(error, errno,
                                 "%s: cannot open '%s', which has the writes since the live "
                                 "restore began",
                                 key, path);
    }
    g_free(volume->path);
    g_free(volume->format);
    *volume = (GuestVolume){ .path = g_steal_pointer(&path),
                             .format = g_strdup("qcow2"),
                             .cached = cached,
                             .deferred = volume->deferred,
                             .backing = live_restore_backing(restore->vmid, key) };
    return true;
}

bool
live_restore_use_overlays(const LiveRestore *restore, GHashTable *volumes, GError **error)
{
    for (guint i = 0; i < restore->drives->len; i++) {
        const char *key = restore->drives->pdata[i];
        GuestVolume *volume = g_hash_table_lookup(volumes, key);

        if (volume != NULL && !live_restore_is_copied(restore, key)
            && !use_overlay(restore, key, volume, error)) {
            return false;
        }
    }
    return true;
}
