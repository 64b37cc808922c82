#include "guest/neighbors.h"
#include <errno.h>
#include <linux/neighbour.h>
#include <linux/rtnetlink.h>
#include <sys/socket.h>
#include <unistd.h>

enum { REPLY_WAIT_MS = 200, BUFFER_BYTES = 65536 };

/* Adds the entries of a dump that queue packets to @waiting. Returns: 0, or an errno value */
static int
read_reply(int fd, GPtrArray *waiting)
{
    g_autofree struct nlmsghdr *buffer = g_malloc(BUFFER_BYTES);

    for (;;) {
        ssize_t length = recv(fd, buffer, BUFFER_BYTES, 0);

        if (length < 0 && errno != EINTR) {
            return errno;
        }
        for (struct nlmsghdr *header = buffer; length > 0 && NLMSG_OK(header, length);
             header = NLMSG_NEXT(header, length)) {
            if (header->nlmsg_type == NLMSG_DONE || header->nlmsg_type == NLMSG_ERROR) {
                return -*(const int *)NLMSG_DATA(header);
            }
            if ((((const struct ndmsg *)NLMSG_DATA(header))->ndm_state & NUD_INCOMPLETE) != 0) {
                g_ptr_array_add(waiting, g_memdup2(header, header->nlmsg_len));
            }
        }
    }
}

static int
call(int fd, const struct nlmsghdr *request, GPtrArray *waiting)
{
    return send(fd, request, request->nlmsg_len, 0) < 0 ? errno : read_reply(fd, waiting);
}

static int
drop_waiting(int fd)
{
    g_autoptr(GPtrArray) waiting = g_ptr_array_new_with_free_func(g_free);
    const struct {
        struct nlmsghdr header;
        struct ndmsg neighbor;
    } dump = { .header = { .nlmsg_len = sizeof dump,
                           .nlmsg_type = RTM_GETNEIGH,
                           .nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP } };
    int result = call(fd, &dump.header, waiting);

    for (guint i = 0; result == 0 && i < waiting->len; i++) {
        struct nlmsghdr *entry = waiting->pdata[i];

        entry->nlmsg_type = RTM_DELNEIGH;
        entry->nlmsg_flags = NLM_F_REQUEST | NLM_F_ACK;
        result = call(fd, entry, waiting);
        result = result == ENOENT || result == ENODEV ? 0 : result;
    }
    return result;
}

bool
neighbors_drop_waiting(GError **error)
{
    struct timeval wait = { .tv_usec = REPLY_WAIT_MS * 1000L };
    int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE);
    int result = fd < 0 ? errno : 0;

    if (fd >= 0) {
        setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &wait, sizeof wait);
        result = drop_waiting(fd);
        close(fd);
    }
    return result == 0
           || q_set_error_errno(error, result, "cannot discard packets that wait for ARP");
}
