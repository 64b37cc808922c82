#include "netdev/tap.h"
#include <errno.h>
#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <sys/ioctl.h>
#include <unistd.h>

static bool
set_persistent(const char *name, int flags, bool persists, GError **error)
{
    struct ifreq request = { .ifr_flags = (short)(IFF_TAP | IFF_NO_PI | flags) };
    int fd = open("/dev/net/tun", O_RDWR | O_CLOEXEC);

    if (fd < 0) {
        return q_set_error_errno(error, errno, "cannot open /dev/net/tun");
    }
    g_strlcpy(request.ifr_name, name, sizeof request.ifr_name);
    bool done =
        ioctl(fd, TUNSETIFF, &request) == 0 && ioctl(fd, TUNSETPERSIST, persists ? 1 : 0) == 0;
    int reason = errno;
    close(fd);
    return done || q_set_error_errno(error, reason, "network port '%s'", name);
}

bool
netdev_tap_add(const char *name, bool vnet_header, bool multi_queue, GError **error)
{
    return set_persistent(
        name, (vnet_header ? IFF_VNET_HDR : 0) | (multi_queue ? IFF_MULTI_QUEUE : 0), true, error);
}

/* Whether it has several queues is unknown, and the kernel refuses the wrong guess. */
bool
netdev_tap_release(const char *name, GError **error)
{
    return set_persistent(name, 0, false, NULL)
           || set_persistent(name, IFF_MULTI_QUEUE, false, error);
}
