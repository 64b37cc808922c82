#include "storage/zfs/zvol.h"
#include <fcntl.h>
#include <glob.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>
#include "sys/clock.h"
#include "sys/file.h"

enum { NAME_BYTES = 256, WAIT_MS = 120000, POLL_US = 20000 };

/* The request by which OpenZFS's udev helper reads the name of a device's dataset. */
#define BLKZNAME _IOR(0x12, 125, char[NAME_BYTES])

bool
zvol_pool_is_imported(const char *dataset)
{
    g_autofree char *path =
        g_strdup_printf("/proc/spl/kstat/zfs/%.*s/state", (int)strcspn(dataset, "/"), dataset);

    return access(path, F_OK) == 0;
}

char *
zvol_path(const char *dataset)
{
    g_autofree char *name = g_strdelimit(g_strdup(dataset), " ", '+'); /* as udev's link has it */

    return g_strconcat("/dev/zvol/", name, NULL);
}

bool
zvol_is_ready(const char *dataset)
{
    g_autofree char *path = zvol_path(dataset);
    char name[NAME_BYTES + 1] = "";
    int fd = open(path, O_RDONLY | O_CLOEXEC);

    if (fd < 0) {
        return false;
    }
    bool known = ioctl(fd, BLKZNAME, name) == 0;
    close(fd);
    return known && strcmp(name, dataset) == 0;
}

bool
zvol_wait(const char *dataset, GError **error)
{
    int64_t deadline_ms = q_clock_mono_ms() + WAIT_MS;

    while (!zvol_is_ready(dataset)) {
        if (q_clock_mono_ms() >= deadline_ms) {
            g_autofree char *path = zvol_path(dataset);

            return q_set_error(error, Q_ERROR_TIMEOUT,
                               "the device %s did not appear within %d s; check that "
                               "systemd-udevd is running",
                               path, WAIT_MS / 1000);
        }
        g_usleep(POLL_US);
    }
    return true;
}

char *
zvol_holders(const char *dataset)
{
    g_autofree char *path = zvol_path(dataset);
    struct stat device;
    glob_t found;

    if (stat(path, &device) != 0) {
        return NULL;
    }
    g_autofree char *pattern = g_strdup_printf("/sys/dev/block/%u:%u/{,zd*/}holders/*",
                                               major(device.st_rdev), minor(device.st_rdev));
    if (glob(pattern, GLOB_BRACE, NULL, &found) != 0) {
        return NULL;
    }
    GString *names = g_string_new(NULL);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        g_autofree char *name_path = g_build_filename(found.gl_pathv[i], "dm", "name", NULL);
        g_autofree char *name = q_file_read(name_path, NAME_BYTES, NULL, NULL);

        g_string_append_printf(names, "%s%s", i > 0 ? ", " : "",
                               name != NULL ? g_strchomp(name)
                                            : strrchr(found.gl_pathv[i], '/') + 1);
    }
    globfree(&found);
    return g_string_free(names, FALSE);
}
