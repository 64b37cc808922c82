#include "lab/system_disk.h"
#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <signal.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>
#include "lab/enter.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/process.h"

#define MOUNT_POINT "/run/system-disk"

enum {
    COMMAND_MS = 60000,
    POLL_MS = 50,
    HANG_MAX_MS = 30 * 60 * 1000, /* in case the lab is never taken down */
};

/* The mounts of the previous boot are released a moment after its last process. */
#define PREPARE_IMAGE                                                                              \
    "for try in $(seq 100); do [ -n \"$(losetup -j \"$1\")\" ] || break; sleep 0.1; done\n"        \
    "[ -z \"$(losetup -j \"$1\")\" ]\n"                                                            \
    "e2fsck -p \"$1\" > /dev/null || [ $? -lt 4 ]\n"

/* In a mount namespace of its own. $1: the image, if there is one; $2: the host's directory. */
static const char reinstall_script[] =
    "cd \"$2\"; find etc-corosync var-lib-pve-cluster var-lib-quorate -xdev -mindepth 1 -delete\n"
    "[ -e \"$1\" ] || exit 0\n" PREPARE_IMAGE
    "mount -o loop \"$1\" etc-pve; rm -rf etc-pve/pve-cluster etc-pve/quorate; umount etc-pve";

static const char mount_script[] =
    PREPARE_IMAGE "mkdir " MOUNT_POINT "; mount -o loop,errors=remount-ro \"$1\" " MOUNT_POINT "\n"
                  "for path in /var/lib/pve-cluster /var/lib/quorate /var/lib/vz /var/log/pve; do\n"
                  "    copy=" MOUNT_POINT "/$(basename $path)\n"
                  "    [ -e $copy ] || cp -a $path $copy\n"
                  "    mount --bind $copy $path\n"
                  "done";

/* As a program that logs without end, it takes whatever space becomes free. */
static const char fill_script[] =
    "touch /run/system-disk-fills\n"
    "fill='cat /dev/zero >> " MOUNT_POINT "/filler || true'\n"
    "sh -c \"$fill; sync -f " MOUNT_POINT "; $fill\" 2> /dev/null\n"
    "setsid sh -c \"while [ -e /run/system-disk-fills ]; do $fill; sleep 0.5; done\" \\\n"
    "    > /dev/null 2>&1 &";

/* As after an I/O error: unlike a remount, this also fails the files that are open. */
static const char read_only_script[] =
    "device=$(basename \"$(findmnt -n -o SOURCE " MOUNT_POINT ")\")\n"
    "echo quorate-lab > \"/sys/fs/ext4/$device/trigger_fs_error\"";

static const char heal_script[] =
    "if [ -e /run/system-disk-fills ]; then rm /run/system-disk-fills; sleep 1; fi\n"
    "{ rm -f " MOUNT_POINT "/filler && touch " MOUNT_POINT "; } 2> /dev/null ||\n"
    "    { echo 'a read-only disk is repaired when its host boots' >&2; exit 1; }";

bool
lab_system_disk_make(const Lab *lab, int node, GError **error)
{
    g_autofree char *image = lab_node_path(lab, node, "system-disk");
    g_autofree char *size = g_strdup_printf("%dM", lab->system_disk_mib);
    const char *const argv[] = { "mkfs.ext4", "-q", "-b", "4096", "-m", "0", image, size, NULL };
    g_autofree char *out = NULL;

    return lab->system_disk_mib == 0
           || q_run_ok(argv, &(QRunOptions){ .timeout_ms = COMMAND_MS }, &out, error);
}

bool
lab_system_disk_exists(const Lab *lab, int node)
{
    g_autofree char *image = lab_node_path(lab, node, "system-disk");

    return access(image, F_OK) == 0;
}

bool
lab_system_disk_mount(const Lab *lab, int node, GError **error)
{
    g_autofree char *image = lab_node_path(lab, node, "system-disk");
    const char *const argv[] = { "sh", "-ec", mount_script, "sh", image, NULL };

    return access(image, F_OK) != 0
           || q_run_ok(argv, &(QRunOptions){ .timeout_ms = COMMAND_MS }, NULL, error);
}

/*
 * A frozen file system outlives its mounts, and keeps the host from dying. So a process outside the
 * host thaws it when @marker is removed or the host loses its power.
 */
[[noreturn]] static void
hold_frozen(int directory, const char *mount_point, const char *marker)
{
    int64_t until_ms = q_clock_mono_ms() + HANG_MAX_MS;

    setsid();
    while (access(marker, F_OK) == 0 && access(mount_point, F_OK) == 0
           && q_clock_mono_ms() < until_ms) {
        g_usleep(POLL_MS * G_TIME_SPAN_MILLISECOND);
    }
    ioctl(directory, FITHAW, 0);
    unlink(marker);
    _exit(0);
}

static bool
hang(const Lab *lab, int node, pid_t init, GError **error)
{
    g_autofree char *mount_point = g_strdup_printf("/proc/%d/root" MOUNT_POINT, (int)init);
    g_autofree char *marker = lab_node_path(lab, node, "system-disk-hangs");
    int directory = open(mount_point, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    if (directory < 0) {
        return q_set_error_errno(error, errno, "cannot open the system disk");
    }
    bool ok = q_file_write_atomic(marker, "", 0, 0644, error);
    pid_t holder = ok ? fork() : -1;
    if (holder == 0) {
        (void)signal(SIGTERM, SIG_IGN);
        (void)signal(SIGINT, SIG_IGN);
        dup2(directory, STDIN_FILENO);
        close_range(STDOUT_FILENO, ~0U, 0);
        hold_frozen(STDIN_FILENO, mount_point, marker);
    }
    if (ok && (holder < 0 || (ioctl(directory, FIFREEZE, 0) != 0 && errno != EBUSY))) {
        ok = q_set_error_errno(error, errno, "cannot freeze the system disk");
        unlink(marker);
    }
    close(directory);
    return ok;
}

static void
end_hang(const Lab *lab, int node)
{
    g_autofree char *marker = lab_node_path(lab, node, "system-disk-hangs");

    unlink(marker);
}

void
lab_system_disk_release(const Lab *lab)
{
    for (int node = 1; node <= LAB_NODES_MAX; node++) {
        end_hang(lab, node);
    }
}

bool
lab_system_disk_do(const Lab *lab, const char *fault, const char *name, GError **error)
{
    const char *script = strcmp(fault, "full") == 0        ? fill_script
                         : strcmp(fault, "read-only") == 0 ? read_only_script
                         : strcmp(fault, "heal") == 0      ? heal_script
                                                           : NULL;

    if (script == NULL && strcmp(fault, "hang") != 0) {
        return q_set_error(error, Q_ERROR_INVALID, "disk full|read-only|hang|heal NODE");
    }
    int node = lab_node_index(lab, name, error);
    pid_t init = node != 0 ? lab_host_pid(lab, node, error) : 0;
    if (init == 0) {
        return false;
    }
    if (!lab_system_disk_exists(lab, node)) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "%s has no disk of its own: start the lab with --system-disk MIB", name);
    }
    if (script == NULL) {
        return hang(lab, node, init, error);
    }
    end_hang(lab, node);
    const char *const argv[] = { "sh", "-ec", script, NULL };
    g_autofree char *out = NULL;
    return lab_enter_output(lab, node, argv, COMMAND_MS, false, &out, NULL) == 0
           || q_set_error(error, Q_ERROR_IO, "disk %s %s failed", fault, name);
}

int
lab_run_reinstall(Lab *lab, char **args, GError **error)
{
    int node = lab_node_index(lab, args[0], error);

    if (node == 0) {
        return -1;
    }
    if (lab_host_pid(lab, node, NULL) != 0) {
        q_set_error(error, Q_ERROR_BUSY, "%s is running: power it off first", args[0]);
        return -1;
    }
    g_autofree char *image = lab_node_path(lab, node, "system-disk");
    g_autofree char *disk = lab_node_path(lab, node, "disk");
    const char *const argv[] = { "unshare", "--mount", "sh", "-ec", reinstall_script,
                                 "sh",      image,     disk, NULL };
    return q_run_ok(argv, &(QRunOptions){ .timeout_ms = COMMAND_MS }, NULL, error) ? 0 : -1;
}
