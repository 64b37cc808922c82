#include "ha/watchdog_device.h"
#include <errno.h>
#include <fcntl.h>
#include <linux/watchdog.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>
#include "ha/core/watchdog_lateness.h"
#include "sys/file.h"

enum { SOCKET_WAIT_MS = 200, LONGEST_MINIMUM_S = 60, SMALL_FILE_BYTES = 1024 * 1024 };

struct WatchdogDevice {
    char *path;
    int fd; /* -1: the lab's socket broke; the next feed connects again */
    bool is_socket;
    int timeout_ms;
    char *driver;
};

/* ------------------------------------------------------------------ the lab's socket */

static int
socket_connect(const char *path)
{
    struct sockaddr_un address = { .sun_family = AF_UNIX };
    struct timeval wait = { .tv_usec = SOCKET_WAIT_MS * 1000 };
    int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);

    g_strlcpy(address.sun_path, path, sizeof address.sun_path);
    if (fd >= 0
        && (setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &wait, sizeof wait) != 0
            || setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &wait, sizeof wait) != 0
            || connect(fd, (struct sockaddr *)&address, sizeof address) != 0)) {
        int saved = errno;
        close(fd);
        errno = saved;
        return -1;
    }
    return fd;
}

/* Asks and reads "T SECONDS LEFT_MS". Returns the timeout in ms, -1 with errno. */
static int
socket_ask(int fd, const char *request)
{
    char answer[64];
    int seconds;

    if (send(fd, request, strlen(request), MSG_NOSIGNAL) < 0) {
        return -1;
    }
    ssize_t got = recv(fd, answer, sizeof answer - 1, 0);
    if (got <= 0) {
        errno = got == 0 ? ECONNRESET : errno;
        return -1;
    }
    answer[got] = '\0';
    if (sscanf(answer, "T %d", &seconds) != 1 && sscanf(answer, "%d", &seconds) != 1) {
        errno = EPROTO;
        return -1;
    }
    return seconds * 1000;
}

static bool
socket_feed(WatchdogDevice *device)
{
    if (device->fd < 0) {
        device->fd = socket_connect(device->path);
    }
    if (device->fd >= 0 && socket_ask(device->fd, "K") >= 0) {
        return true;
    }
    int saved = errno;
    if (device->fd >= 0) {
        close(device->fd);
        device->fd = -1;
    }
    errno = saved;
    return false;
}

static bool
socket_set_timeout(WatchdogDevice *device, int timeout_s)
{
    g_autofree char *set = g_strdup_printf("T %d", timeout_s);
    int timeout_ms = socket_ask(device->fd, set) < 0 ? -1 : socket_ask(device->fd, "?");

    device->timeout_ms = timeout_ms >= 0 ? timeout_ms : device->timeout_ms;
    return timeout_ms >= 0;
}

static bool
socket_start(WatchdogDevice *device, int timeout_s, GError **error)
{
    device->driver = g_strdup(WATCHDOG_LAB_DRIVER);
    device->fd = socket_connect(device->path);
    if (device->fd < 0) {
        return q_set_error_errno(error, errno, "cannot open watchdog '%s'", device->path);
    }
    if (!socket_set_timeout(device, timeout_s)) {
        q_set_error_errno(error, errno, "watchdog '%s' does not respond", device->path);
        socket_ask(device->fd, "V");
        return false;
    }
    return true;
}

/* ------------------------------------------------------------------ Linux' devices */

static int64_t
sysctl_number(const char *name)
{
    g_autofree char *path = g_strdup_printf("/proc/sys/kernel/%s", name);
    g_autofree char *text = q_file_read(path, SMALL_FILE_BYTES, NULL, NULL);

    return text != NULL ? g_ascii_strtoll(text, NULL, 10) : 0;
}

/* A software timer stands still with its CPU: reliable only if every way to hang ends in a panic.
 */
static bool
softdog_is_safe(GError **error)
{
    static const char *const needed[] = { "panic", "panic_on_oops", "softlockup_panic",
                                          "hardlockup_panic" };

    for (size_t i = 0; i < G_N_ELEMENTS(needed); i++) {
        if (sysctl_number(needed[i]) == 0) {
            return q_set_error(error, Q_ERROR_UNSUPPORTED,
                               "the software watchdog is not reliable: set kernel.%s=1 "
                               "(kernel.panic, panic_on_oops, softlockup_panic, hardlockup_panic)",
                               needed[i]);
        }
    }
    return true;
}

static bool
host_is_virtual(void)
{
    g_autofree char *info = q_file_read("/proc/cpuinfo", 64 * SMALL_FILE_BYTES, NULL, NULL);

    return info != NULL && strstr(info, " hypervisor") != NULL;
}

static bool
device_is_reliable(const char *driver, bool accept_virtual, GError **error)
{
    if (strcmp(driver, "Software Watchdog") == 0 && !softdog_is_safe(error)) {
        return false;
    }
    if (!accept_virtual && host_is_virtual()) {
        return q_set_error(
            error, Q_ERROR_UNSUPPORTED,
            "this host is a virtual machine: its watchdog stands still when the host "
            "is paused; set accept_virtual=true in [watchdog] of quorate.conf if it is never "
            "paused, saved or migrated, or if the cluster uses 'fencing: hardware'");
    }
    return true;
}

static bool
hardware_set_timeout(WatchdogDevice *device, int timeout_s)
{
    int seconds = timeout_s;

    if (ioctl(device->fd, WDIOC_SETTIMEOUT, &seconds) != 0
        || ioctl(device->fd, WDIOC_GETTIMEOUT, &seconds) != 0) {
        return false;
    }
    device->timeout_ms = seconds * 1000;
    return true;
}

static bool
hardware_start(WatchdogDevice *device, int timeout_s, bool accept_virtual, GError **error)
{
    struct watchdog_info info = { 0 };

    device->fd = open(device->path, O_WRONLY | O_CLOEXEC);
    if (device->fd < 0) {
        return q_set_error_errno(error, errno, "cannot open watchdog '%s'", device->path);
    }
    ioctl(device->fd, WDIOC_GETSUPPORT, &info); /* on failure the driver is unknown */
    device->driver = g_strndup((char *)info.identity, sizeof info.identity);
    if (!device_is_reliable(device->driver, accept_virtual, error)) {
        return false;
    }
    /* Some devices have a longer minimum: iTCO version 1, for example, 5 s. */
    for (int seconds = timeout_s; seconds <= MAX(timeout_s, LONGEST_MINIMUM_S); seconds++) {
        if (hardware_set_timeout(device, seconds)) {
            return true;
        }
    }
    return q_set_error_errno(error, errno, "watchdog '%s' does not accept a timeout of %d s",
                             device->path, timeout_s);
}

/* ------------------------------------------------------------------ both */

WatchdogDevice *
watchdog_device_open(const char *path, int timeout_s, bool accept_virtual, GError **error)
{
    struct stat st;

    if (stat(path, &st) != 0) {
        q_set_error_errno(error, errno, "no watchdog '%s'", path);
        return NULL;
    }
    WatchdogDevice *device = g_new0(WatchdogDevice, 1);
    device->path = g_strdup(path);
    device->fd = -1;
    device->is_socket = S_ISSOCK(st.st_mode);
    if (device->is_socket ? socket_start(device, timeout_s, error)
                          : hardware_start(device, timeout_s, accept_virtual, error)) {
        return device;
    }
    watchdog_device_close(device);
    return NULL;
}

bool
watchdog_device_feed(WatchdogDevice *device, GError **error)
{
    bool fed = device->is_socket ? socket_feed(device) : ioctl(device->fd, WDIOC_KEEPALIVE, 0) == 0;

    return fed || q_set_error_errno(error, errno, "cannot feed watchdog '%s'", device->path);
}

int
watchdog_device_timeout_ms(const WatchdogDevice *device)
{
    return device->timeout_ms;
}

bool
watchdog_device_set_timeout(WatchdogDevice *device, int timeout_s, GError **error)
{
    bool set = device->is_socket ? socket_set_timeout(device, timeout_s)
                                 : hardware_set_timeout(device, timeout_s);

    return set
           || q_set_error_errno(error, errno, "watchdog '%s' does not accept a timeout of %d s",
                                device->path, timeout_s);
}

const char *
watchdog_device_driver(const WatchdogDevice *device)
{
    return device->driver;
}

void
watchdog_device_close(WatchdogDevice *device)
{
    if (device == NULL) {
        return;
    }
    if (device->is_socket && device->fd < 0) {
        device->fd = socket_connect(device->path);
    }
    if (device->fd >= 0 && device->is_socket) {
        socket_ask(device->fd, "V");
    } else if (device->fd >= 0 && write(device->fd, "V", 1) < 0) {
        /* Then closing leaves it running: the host is reset, which is the safe side. */
    }
    watchdog_device_abandon(device);
}

void
watchdog_device_abandon(WatchdogDevice *device)
{
    if (device != NULL) {
        if (device->fd >= 0) {
            close(device->fd);
        }
        g_free(device->driver);
        g_free(device->path);
        g_free(device);
    }
}

static char *
sysfs_attribute(const char *path, const char *attribute)
{
    g_autofree char *name = g_path_get_basename(path);
    g_autofree char *file = g_strdup_printf(
        "/sys/class/watchdog/%s/%s", strcmp(name, "watchdog") == 0 ? "watchdog0" : name, attribute);

    return q_file_read(file, SMALL_FILE_BYTES, NULL, NULL);
}

bool
watchdog_device_runs(const char *path)
{
    g_autofree char *state = sysfs_attribute(path, "state");

    return state != NULL && g_str_has_prefix(state, "active");
}

char *
watchdog_device_find_driver(const char *path)
{
    struct stat st;

    if (stat(path, &st) == 0 && S_ISSOCK(st.st_mode)) {
        return g_strdup(WATCHDOG_LAB_DRIVER);
    }
    char *identity = sysfs_attribute(path, "identity");
    return identity != NULL ? g_strchomp(identity) : g_strdup("");
}
