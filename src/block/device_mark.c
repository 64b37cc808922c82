#include "block/device_mark.h"
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>
#include "sys/file.h"
#include "sys/process.h"

enum { SMALL_BYTES = 8 << 20, STAT_BYTES = 1024 };
enum { SECTORS_WRITTEN = 6, SECTORS_DISCARDED = 13 }; /* fields of the kernel's block/stat.rst */

char *
replication_device_mark(const char *path)
{
    int fd = g_str_has_prefix(path, "/dev/") ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    struct stat device;

    if (fd < 0) {
        return NULL;
    }
    off_t size_bytes = lseek(fd, 0, SEEK_END);
    /* Writes in the page cache are not counted yet. */
    bool usable = fstat(fd, &device) == 0 && S_ISBLK(device.st_mode) && size_bytes > SMALL_BYTES
                  && fdatasync(fd) == 0;
    close(fd);
    if (!usable) {
        return NULL;
    }
    g_autofree char *stat_path =
        g_strdup_printf("/sys/dev/block/%u:%u/stat", major(device.st_rdev), minor(device.st_rdev));
    g_autofree char *text = q_file_read(stat_path, STAT_BYTES, NULL, NULL);
    g_auto(GStrv) fields = text != NULL ? g_regex_split_simple(" +", g_strstrip(text), 0, 0) : NULL;
    if (fields == NULL || g_strv_length(fields) <= SECTORS_DISCARDED) {
        return NULL;
    }
    g_autofree char *boot = q_boot_id();
    return g_strdup_printf("%s %d %" G_GUINT64_FORMAT " %ju %jd %s %s", boot, (int)getpid(),
                           q_process_start_ticks(getpid()), (uintmax_t)device.st_rdev,
                           (intmax_t)size_bytes, fields[SECTORS_WRITTEN],
                           fields[SECTORS_DISCARDED]);
}
