#include "lab/faults.h"
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>
#include "lab/clock_paths.h"
#include "lab/delay.h"
#include "lab/net.h"
#include "lab/slow_disk_paths.h"
#include "lab/system_disk.h"
#include "sys/file.h"

enum {
    OFFSET_MAX_S = 1000 * 1000 * 1000,
    DELAY_MAX_MS = 60000,
    MTU_MIN = 68,
    MTU_MAX = 65535,
    LIBRARY_MAX_BYTES = 16 * 1024 * 1024
};

static bool
parse_number(const char *text, const char *what, int64_t min, int64_t max, int64_t *value,
             GError **error)
{
    return (text != NULL && g_ascii_string_to_signed(text, 10, min, max, value, NULL))
           || q_set_error(error, Q_ERROR_INVALID,
                          "%s must be a number from %" G_GINT64_FORMAT " to %" G_GINT64_FORMAT,
                          what, min, max);
}

/* ------------------------------------------------------------------ clocks */

bool
lab_clock_prepare(const Lab *lab, GError **error)
{
    g_autofree char *source = g_build_filename(lab->program_dir, LAB_CLOCK_LIBRARY, NULL);
    gsize length = 0;
    g_autofree char *library = q_file_read(source, LIBRARY_MAX_BYTES, &length, error);
    const int64_t offset_s = 0;

    for (int node = 1; library != NULL && node <= lab->nodes; node++) {
        g_autofree char *copy = lab_node_path(lab, node, "lab/" LAB_CLOCK_LIBRARY);
        g_autofree char *offset = lab_node_path(lab, node, "lab/" LAB_CLOCK_OFFSET);

        if (!q_file_write_atomic(copy, library, length, 0644, error)
            || !q_file_write_atomic(offset, (const char *)&offset_s, sizeof offset_s, 0644,
                                    error)) {
            return false;
        }
    }
    return library != NULL;
}

bool
lab_clock_is_prepared(const Lab *lab, int node)
{
    g_autofree char *offset = lab_node_path(lab, node, "lab/" LAB_CLOCK_OFFSET);

    return g_file_test(offset, G_FILE_TEST_EXISTS);
}

bool
lab_clock_install(const char *etc, GError **error)
{
    static const char line[] = LAB_CLOCK_DIR "/" LAB_CLOCK_LIBRARY "\n";
    g_autofree char *list = g_build_filename(etc, "ld.so.preload", NULL);

    return q_file_write_atomic(list, line, strlen(line), 0644, error);
}

int
lab_run_clock(Lab *lab, char **args, GError **error)
{
    int node = lab_node_index(lab, args[0], error);
    int64_t offset_s = 0;

    if (node == 0
        || !parse_number(args[1], "the offset", -OFFSET_MAX_S, OFFSET_MAX_S, &offset_s, error)) {
        return -1;
    }
    g_autofree char *path = lab_node_path(lab, node, "lab/" LAB_CLOCK_OFFSET);
    int fd = open(path, O_WRONLY | O_CLOEXEC); /* in place: the host's programs have mapped it */
    if (fd < 0) {
        q_set_error(error, Q_ERROR_UNSUPPORTED,
                    "clocks can only be set in a lab from 'up --clocks'");
        return -1;
    }
    bool written = write(fd, &offset_s, sizeof offset_s) == sizeof offset_s
                   || q_set_error_errno(error, errno, "cannot write %s", path);
    close(fd);
    return written ? 0 : -1;
}

/* ------------------------------------------------------------------ disks */

bool
lab_slow_disk_prepare(const Lab *lab, int node, GError **error)
{
    g_autofree char *source = lab_data_path(LAB_SLOW_DISK_LIBRARY);
    g_autofree char *copy = lab_node_path(lab, node, "lab/" LAB_SLOW_DISK_LIBRARY);
    gsize length = 0;
    g_autofree char *library = q_file_read(source, LIBRARY_MAX_BYTES, &length, error);

    return library != NULL && q_file_write_atomic(copy, library, length, 0644, error);
}

/* By the environment, which leaves /etc/ld.so.preload to the clock and to tests. */
void
lab_slow_disk_preload(void)
{
    g_setenv("LD_PRELOAD", LAB_SLOW_DISK_DIR "/" LAB_SLOW_DISK_LIBRARY, TRUE);
#ifdef __SANITIZE_ADDRESS__
    g_autofree char *options =
        g_strconcat("verify_asan_link_order=0:", g_getenv("ASAN_OPTIONS"), NULL);
    g_setenv("ASAN_OPTIONS", options, TRUE);
#endif
}

static bool
set_slow(const char *path, const char *delay, GError **error)
{
    int64_t delay_ms = 0;

    return parse_number(delay, "the delay in milliseconds", 0, DELAY_MAX_MS, &delay_ms, error)
           && q_file_write_atomic(path, (const char *)&delay_ms, sizeof delay_ms, 0644, error);
}

int
lab_run_disk(Lab *lab, char **args, GError **error)
{
    bool slow = strcmp(args[0], "slow") == 0;
    int node = lab_node_index(lab, args[1], error);

    if (node == 0) {
        return -1;
    }
    if (slow != (args[2] != NULL)) {
        q_set_error(error, Q_ERROR_INVALID,
                    "disk full|read-only|hang|heal NODE, or disk slow NODE MS");
        return -1;
    }
    g_autofree char *path = lab_node_path(lab, node, "lab/" LAB_SLOW_DISK_DELAY);
    if (slow) {
        return set_slow(path, args[2], error) ? 0 : -1;
    }
    if (strcmp(args[0], "heal") == 0 && unlink(path) == 0 && !lab_system_disk_exists(lab, node)) {
        return 0;
    }
    return lab_system_disk_do(lab, args[0], args[1], error) ? 0 : -1;
}

/* ------------------------------------------------------------------ switch ports */

int
lab_run_delay(Lab *lab, char **args, GError **error)
{
    int node = lab_node_index(lab, args[0], error);
    int64_t delay_ms = 0;
    bool ok =
        node != 0
        && parse_number(args[1], "the delay in milliseconds", 0, DELAY_MAX_MS, &delay_ms, error)
        && lab_delay_set(lab, node, delay_ms, error);

    return ok ? 0 : -1;
}

/* @link: (nullable): the link's number; else both */
static int
drop_packets(const Lab *lab, const char *name, const char *link, LabDirection direction,
             const char *match, GError **error)
{
    int node = lab_node_index(lab, name, error);
    int64_t only = -1;

    if (node == 0
        || (link != NULL && !parse_number(link, "the link", 0, LAB_LINKS - 1, &only, error))) {
        return -1;
    }
    for (int i = 0; i < LAB_LINKS; i++) {
        if ((only < 0 || only == i) && !lab_net_drop(lab, node, i, direction, match, error)) {
            return -1;
        }
    }
    return 0;
}

int
lab_run_mtu(Lab *lab, char **args, GError **error)
{
    int64_t bytes = 0;

    if (!parse_number(args[1], "the MTU", MTU_MIN, MTU_MAX, &bytes, error)) {
        return -1;
    }
    g_autofree char *match = g_strdup_printf("ip length > %" G_GINT64_FORMAT, bytes);
    return drop_packets(lab, args[0], args[2], LAB_BOTH_WAYS, match, error);
}

int
lab_run_loss(Lab *lab, char **args, GError **error)
{
    LabDirection direction = LAB_BOTH_WAYS;
    int64_t percent = 0;

    if (strcmp(args[0], "--in") == 0 || strcmp(args[0], "--out") == 0) {
        direction = strcmp(args[0], "--in") == 0 ? LAB_TO_HOST : LAB_FROM_HOST;
        args++;
    }
    if (!parse_number(args[1], "the loss in percent", 1, 100, &percent, error)) {
        return -1;
    }
    if (args[2] != NULL && args[3] != NULL) {
        q_set_error(error, Q_ERROR_INVALID, "loss [--in|--out] NODE PERCENT [0|1]");
        return -1;
    }
    g_autofree char *match =
        g_strdup_printf("numgen random mod 100 <= %" G_GINT64_FORMAT, percent - 1);
    return drop_packets(lab, args[0], args[2], direction, match, error);
}

/* vmbr0 has the one port eth0, which is also Corosync's link 0. */
int
lab_run_uplink(Lab *lab, char **args, GError **error)
{
    bool up = strcmp(args[0], "up") == 0;

    if (!up && strcmp(args[0], "down") != 0) {
        q_set_error(error, Q_ERROR_INVALID, "uplink down|up NODE");
        return -1;
    }
    int node = lab_node_index(lab, args[1], error);
    return node != 0 && lab_net_set_link(lab, node, 0, up, error) ? 0 : -1;
}
