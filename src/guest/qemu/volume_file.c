#include "guest/qemu/volume_file.h"
#include <errno.h>
#include <fcntl.h>
#include <gio/gio.h>
#include <sched.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>
#include "base/json.h"
#include "guest/core/block_address.h"
#include "storage/files/open_volume.h"
#include "sys/file.h"
#include "sys/paths.h"
#include "sys/wait.h"

#define READY_MS 15000 /* for the storage's server to answer */
#define END_MS 10000   /* for what a storage's client must still do in order */
#define LOOK_MS 10

struct VolumeFile {
    int fd;
    GSubprocess *daemon; /* that lends the file; NULL: the volume is one itself */
};

/* ------------------------------------------------------------------ lent */

/* What nobody waits for any more ends as well. Its mount is seen by itself only, and goes with it
 * however it ends. */
static void
live_apart(gpointer none)
{
    prctl(PR_SET_PDEATHSIG, SIGTERM);
    if (unshare(CLONE_NEWNS) < 0 || mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) < 0) {
        _exit(EXIT_FAILURE);
    }
}

static char *
block_node(const char *volume, GError **error)
{
    g_autoptr(JsonObject) node = json_object_new();
    JsonObject *address = json_object_new();

    json_object_set_string_member(node, "driver", "raw");
    json_object_set_string_member(node, "node-name", "volume");
    json_object_set_object_member(node, "file", address);
    return guest_block_address(address, volume, error) ? q_json_object_text(node, Q_JSON_COMPACT)
                                                       : NULL;
}

/* Until it is lent, there is only the empty file below the mount. */
static bool
is_lent(const char *path)
{
    struct stat found;

    return stat(path, &found) == 0 && found.st_size > 0;
}

/* Never anew: to replace it would take away what is mounted there for others. */
static bool
make_mount_point(GError **error)
{
    if (!q_file_make_dir(Q_RUN_DIR, 0755, error)) {
        return false;
    }
    int fd = open(VOLUME_FILE_EXPORT, O_RDONLY | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0) {
        return q_set_error_errno(error, errno, "cannot create '%s'", VOLUME_FILE_EXPORT);
    }
    close(fd);
    return true;
}

/* Returns: (transfer full): where we see the file */
static char *
wait_until_lent(GSubprocess *daemon, const char *volume, GError **error)
{
    QWait wait = q_wait_begin(READY_MS, LOOK_MS);
    const char *pid;

    while ((pid = g_subprocess_get_identifier(daemon)) != NULL) {
        g_autofree char *path = g_strdup_printf("/proc/%s/root" VOLUME_FILE_EXPORT, pid);

        if (is_lent(path)) {
            return g_steal_pointer(&path);
        }
        if (!q_wait_pause(&wait, NULL)) {
            break;
        }
    }
    q_set_error(error, Q_ERROR_IO, "'%s' cannot be opened as a file", volume);
    return NULL;
}

static char *
lend(VolumeFile *file, const char *volume, bool writable, GError **error)
{
    g_autoptr(GSubprocessLauncher) launcher =
        g_subprocess_launcher_new(G_SUBPROCESS_FLAGS_STDOUT_SILENCE);
    g_autofree char *node = block_node(volume, error);
    g_autofree char *export = g_strdup_printf(
        "type=fuse,id=volume,node-name=volume,mountpoint=" VOLUME_FILE_EXPORT ",writable=%s",
        writable ? "on" : "off");
    g_autoptr(GError) failed = NULL;

    if (node == NULL || !make_mount_point(error)) {
        return NULL;
    }
    g_subprocess_launcher_set_child_setup(launcher, live_apart, NULL, NULL);
    file->daemon = g_subprocess_launcher_spawn(launcher, &failed, "qemu-storage-daemon",
                                               "--blockdev", node, "--export", export, NULL);
    if (file->daemon == NULL) {
        q_wrap_error(error, failed, Q_ERROR_NOT_FOUND, "'%s': %s", volume, failed->message);
        return NULL;
    }
    return wait_until_lent(file->daemon, volume, error);
}

/* What had to be kept has been synced before: a storage that hangs holds nobody here. */
static void
end_daemon(GSubprocess *daemon)
{
    QWait wait = q_wait_begin(END_MS, LOOK_MS);

    g_subprocess_send_signal(daemon, SIGTERM);
    while (g_subprocess_get_identifier(daemon) != NULL) {
        if (!q_wait_pause(&wait, NULL)) {
            break;
        }
    }
    g_subprocess_force_exit(daemon);
    g_object_unref(daemon);
}

/* ------------------------------------------------------------------ open and closed */

/* Ceph's client keeps no write back until it has seen that its user knows to flush: a disk's round
 * trip for each 32 KiB of a state, MiB a second. */
static bool
wake_cache(const VolumeFile *file, GError **error)
{
    static const char nothing[512];

    return (pwrite(file->fd, nothing, sizeof(nothing), 0) == sizeof(nothing)
            && fsync(file->fd) == 0)
           || q_set_error_errno(error, errno, "a volume cannot be written");
}

VolumeFile *
volume_file_open(const char *path, bool writable, GError **error)
{
    g_autoptr(VolumeFile) file = g_new0(VolumeFile, 1);
    bool is_file = path[0] == '/';

    file->fd = -1;
    g_autofree char *lent = is_file ? NULL : lend(file, path, writable, error);
    if (!is_file && lent == NULL) {
        return NULL;
    }
    file->fd = storage_open_volume(is_file ? path : lent, writable ? O_WRONLY : O_RDONLY, NULL);
    if (file->fd < 0) {
        q_set_error_errno(error, errno, "cannot open '%s'", path);
        return NULL;
    }
    if (!is_file && writable && !wake_cache(file, error)) {
        return NULL;
    }
    return g_steal_pointer(&file);
}

int
volume_file_fd(const VolumeFile *file)
{
    return file->fd;
}

bool
volume_file_sync(VolumeFile *file, GError **error)
{
    return fsync(file->fd) == 0
           || q_set_error_errno(error, errno, "cannot flush a volume to its disk");
}

void
volume_file_close(VolumeFile *file)
{
    if (file == NULL) {
        return;
    }
    if (file->fd >= 0) {
        close(file->fd);
    }
    if (file->daemon != NULL) {
        end_daemon(file->daemon);
    }
    g_free(file);
}
