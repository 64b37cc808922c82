#include "ha/watchdog/watchdog_device.h"
#include <errno.h>
#include <fcntl.h>
#include <linux/major.h>
#include <linux/watchdog.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/un.h>
#include <unistd.h>
#include "ha/core/fencing/watchdog_lateness.h"
#include "sys/file.h"
#include "sys/log.h"

#define IPMI_DRIVER "IPMI"
#define AMT_DRIVER "iamt_wdt" /* of mei_wdt */
#define IPMI_MODULE "/sys/module/ipmi_watchdog"

enum { SOCKET_WAIT_MS = 200, SOCKET_SET_ATTEMPTS = 20 };
enum { LONGEST_MINIMUM_S = 60, SMALL_FILE_BYTES = 1024 * 1024 };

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

    while (recv(fd, answer, sizeof answer, MSG_DONTWAIT) > 0) {
        /* late responses to requests that timed out */
    }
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
    /* After a timeout the connection stays: the holder shares it, and the lab serves only one. */
    int saved = errno;
    if (device->fd >= 0 && saved != EAGAIN) {
        close(device->fd);
        device->fd = -1;
    }
    errno = saved;
    return false;
}

/* A lab that has stalled still applies the request, and first responds to earlier ones. */
static bool
socket_set_timeout(WatchdogDevice *device, int timeout_s)
{
    g_autofree char *set = g_strdup_printf("T %d", timeout_s);
    int timeout_ms = -1;

    for (int i = 0; i < SOCKET_SET_ATTEMPTS && timeout_ms != timeout_s * 1000; i++) {
        timeout_ms = socket_ask(device->fd, set);
        if (timeout_ms < 0 && errno != EAGAIN) {
            break;
        }
    }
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
        return q_set_error_errno(error, errno, "watchdog '%s' does not respond", device->path);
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
    static int known = -1; /* the file is slow to read on a host with many CPUs */

    if (known < 0) {
        g_autofree char *info = q_file_read("/proc/cpuinfo", 64 * SMALL_FILE_BYTES, NULL, NULL);

        known = info != NULL && strstr(info, " hypervisor") != NULL;
    }
    return known == 1;
}

static bool
device_is_reliable(const char *driver, uint64_t options, bool accept_virtual, GError **error)
{
    /* Before Linux 6.4, only an open device shows its options. */
    if ((options & WDIOF_ALARMONLY) != 0 || strcmp(driver, AMT_DRIVER) == 0) {
        return q_set_error(error, Q_ERROR_UNSUPPORTED,
                           "the watchdog '%s' only raises an alarm, and resets nothing: 'pvecm "
                           "setup' chooses another one",
                           driver);
    }
    if (strcmp(driver, "Software Watchdog") == 0 && !softdog_is_safe(error)) {
        return false;
    }
    g_autofree char *action = q_file_read_or_empty(IPMI_MODULE "/parameters/action");
    if (strcmp(driver, IPMI_DRIVER) == 0 && g_str_has_prefix(action, "none")) {
        return q_set_error(
            error, Q_ERROR_UNSUPPORTED,
            "the IPMI watchdog resets nothing: load ipmi_watchdog without action=none");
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
    if (!device_is_reliable(device->driver, info.options, accept_virtual, error)) {
        return false;
    }
    if (strcmp(device->driver, IPMI_DRIVER) != 0 && access(IPMI_MODULE, F_OK) == 0) {
        q_warn("ipmi_watchdog is loaded, but '%s' belongs to the driver %s: to use the BMC, see "
               "/usr/share/quorate/ipmi/modprobe.conf",
               device->path, device->driver);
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
watchdog_device_open(const char *path, int timeout_s, bool accept_virtual, bool must_run,
                     GError **error)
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
    if (must_run) {
        watchdog_device_abandon(device);
    } else {
        watchdog_device_close(device);
    }
    return NULL;
}

bool
watchdog_device_feed(WatchdogDevice *device, GError **error)
{
    bool fed = device->is_socket ? socket_feed(device) : ioctl(device->fd, WDIOC_KEEPALIVE, 0) == 0;

    return fed || q_set_error_errno(error, errno, "cannot feed watchdog '%s'", device->path);
}

int
watchdog_device_fd(const WatchdogDevice *device)
{
    return device->fd;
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

bool
watchdog_device_reset_host(const char *path, GError **error)
{
    struct stat st;
    bool is_device = stat(path, &st) == 0 && S_ISCHR(st.st_mode);
    /* reboot(2) would first run the drivers' shutdown handlers, which may hang, and which extend
     * the timeout of an IPMI watchdog. */
    int fd = is_device ? open("/proc/sysrq-trigger", O_WRONLY | O_CLOEXEC) : socket_connect(path);
    bool done = fd >= 0 && (is_device ? write(fd, "b", 1) == 1 : socket_ask(fd, "R") >= 0);
    int saved = errno;

    if (fd >= 0) {
        close(fd);
    }
    return done || q_set_error_errno(error, saved, "cannot reset this host");
}

static bool
is_misc_device(const char *path)
{
    struct stat st;

    return stat(path, &st) == 0 && S_ISCHR(st.st_mode) && major(st.st_rdev) == MISC_MAJOR;
}

/* The misc device /dev/watchdog is an alias of watchdog0 if that exists. If a driver outside the
 * kernel's watchdog core has taken it, such as ipmi_watchdog, the numbers begin with 1. */
static char *
sysfs_attribute(const char *path, const char *attribute)
{
    struct stat st;

    if (stat(path, &st) != 0 || !S_ISCHR(st.st_mode)) {
        return NULL;
    }
    g_autofree char *file = is_misc_device(path)
                                ? g_strconcat("/sys/class/watchdog/watchdog0/", attribute, NULL)
                                : g_strdup_printf("/sys/dev/char/%u:%u/%s", major(st.st_rdev),
                                                  minor(st.st_rdev), attribute);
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
    if (identity != NULL) {
        return g_strchomp(identity);
    }
    return g_strdup(is_misc_device(path) && access(IPMI_MODULE, F_OK) == 0 ? IPMI_DRIVER : "");
}

/* The directory exists even where the kernel offers no attributes in it. */
static bool
is_watchdog_class(const struct stat *st)
{
    g_autofree char *link =
        g_strdup_printf("/sys/dev/char/%u:%u/subsystem", major(st->st_rdev), minor(st->st_rdev));
    g_autofree char *target = g_file_read_link(link, NULL);

    return target != NULL && g_str_has_suffix(target, "/watchdog");
}

bool
watchdog_device_check(const char *path, bool accept_virtual, GError **error)
{
    struct stat st;

    if (stat(path, &st) != 0) {
        return q_set_error_errno(error, errno, "no watchdog '%s'", path);
    }
    if (S_ISSOCK(st.st_mode)) {
        return true;
    }
    g_autofree char *driver = watchdog_device_find_driver(path);
    if (!S_ISCHR(st.st_mode)
        || (driver[0] == '\0' && !is_misc_device(path) && !is_watchdog_class(&st))) {
        return q_set_error(error, Q_ERROR_NOT_FOUND, "'%s' is not a watchdog device", path);
    }
    if (watchdog_device_runs(path)) {
        return q_set_error(error, Q_ERROR_BUSY, "another program has started watchdog '%s'", path);
    }
    g_autofree char *options = sysfs_attribute(path, "options");
    return device_is_reliable(driver, options != NULL ? g_ascii_strtoull(options, NULL, 16) : 0,
                              accept_virtual, error);
}

static bool
cannot_be_stopped(const char *path)
{
    g_autofree char *driver = watchdog_device_find_driver(path);
    g_autofree char *nowayout = strcmp(driver, IPMI_DRIVER) == 0
                                    ? q_file_read_or_empty(IPMI_MODULE "/parameters/nowayout")
                                    : sysfs_attribute(path, "nowayout");

    return nowayout != NULL && (*nowayout == '1' || *nowayout == 'Y');
}

bool
watchdog_device_may_probe(const char *path, GError **error)
{
    return watchdog_device_check(path, true, error)
           && (!cannot_be_stopped(path)
               || q_set_error(error, Q_ERROR_UNSUPPORTED,
                              "watchdog '%s' cannot be disarmed: load its driver with nowayout=0",
                              path));
}

static bool
arm_and_disarm(const char *path, int *timeout_ms, GError **error)
{
    WatchdogDevice *device =
        watchdog_device_open(path, WATCHDOG_BASE_TIMEOUT_MS / 1000, true, false, error);
    bool works = device != NULL && watchdog_device_feed(device, error);

    if (works) {
        *timeout_ms = device->timeout_ms;
    }
    /* That leaves time to react if it does not stop. */
    if (works && !device->is_socket) {
        hardware_set_timeout(device, LONGEST_MINIMUM_S);
    }
    watchdog_device_close(device);
    return works;
}

bool
watchdog_device_probe(const char *path, int *timeout_ms, GError **error)
{
    sigset_t all, before;

    if (!watchdog_device_may_probe(path, error)) {
        return false;
    }
    /* Ctrl-C or Ctrl-Z in between would reset the host. */
    sigfillset(&all);
    pthread_sigmask(SIG_BLOCK, &all, &before);
    bool works = arm_and_disarm(path, timeout_ms, error);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return works
           && (!watchdog_device_runs(path)
               || q_set_error(error, Q_ERROR_IO,
                              "watchdog '%s' did not stop, and may reset this host", path));
}
