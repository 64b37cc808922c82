#include "backup/read_ahead.h"
#include <errno.h>
#include <string.h>
#include <sys/pidfd.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>
#include "backup/core/vma_header.h"
#include "guest/power/lifecycle.h"
#include "replication/source/live.h"
#include "sys/file.h"

enum {
    DEEP_REQUESTS = 16, /* QEMU serves no more at once */
    DEEP_CLUSTERS = 8,  /* of one request */
    SHALLOW_REQUESTS = 2,
};

typedef struct {
    int64_t cookie; /* 0: the reply has arrived */
    uint64_t offset;
    size_t length, taken;
} Request;

struct ReadAhead {
    ReplicationImage *image;
    size_t depth, request_clusters;
    uint8_t *buffers;

    Request ring[DEEP_REQUESTS];
    size_t head, outstanding;

    const uint8_t *flags; /* of the clusters that are not requested yet */
    uint64_t next, end;
};

/* ------------------------------------------------------------------ QEMU's sockets */

/* The socket of a confined QEMU was bound with a suffix, and renamed. */
static bool
is_our_connection(int fd, const char *server)
{
    struct sockaddr_un address = { 0 };
    struct ucred peer = { 0 };
    socklen_t address_size = sizeof address - 1, peer_size = sizeof peer;

    return getsockname(fd, (struct sockaddr *)&address, &address_size) == 0
           && address.sun_family == AF_UNIX && g_str_has_prefix(address.sun_path, server)
           && getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &peer_size) == 0
           && peer.pid == getpid();
}

/* Returns: 1 if descriptor @number of the process was enlarged, 0 if it is another one, or -1 */
static int
enlarge(int pidfd, pid_t pid, uint32_t number, const char *server)
{
    /* The kernel doubles this, which covers its overhead. */
    const int bytes = DEEP_REQUESTS * DEEP_CLUSTERS * VMA_CLUSTER_BYTES;
    g_autofree char *link = g_strdup_printf("/proc/%d/fd/%u", (int)pid, number);
    g_autofree char *target = g_file_read_link(link, NULL);

    if (target == NULL || !g_str_has_prefix(target, "socket:")) {
        return 0;
    }
    int fd = pidfd_getfd(pidfd, (int)number, 0);
    if (fd < 0) {
        return errno == EBADF ? 0 : -1;
    }
    int result = !is_our_connection(fd, server)                                          ? 0
                 : setsockopt(fd, SOL_SOCKET, SO_SNDBUFFORCE, &bytes, sizeof bytes) == 0 ? 1
                                                                                         : -1;
    close(fd);
    return result;
}

/* Only the sender's buffer limits a Unix socket, and QEMU has no option for it. */
bool
read_ahead_enlarge_sockets(uint32_t vmid, GError **error)
{
    GuestProcess qemu = { 0 };
    int pidfd = guest_process(vmid, &qemu) ? pidfd_open(qemu.pid, 0) : -1;
    g_autofree char *directory = g_strdup_printf("/proc/%d/fd", (int)qemu.pid);
    g_autofree char *server = live_socket_path(vmid);
    g_autoptr(GArray) numbers = q_dir_numbers(directory, "");
    int result = pidfd >= 0 ? 0 : -1, enlarged = 0;

    for (guint i = 0; result >= 0 && i < numbers->len; i++) {
        result = enlarge(pidfd, qemu.pid, g_array_index(numbers, uint32_t, i), server);
        enlarged += result;
    }
    int failure = result < 0 ? errno : ENOTCONN;
    if (pidfd >= 0) {
        close(pidfd);
    }
    return (result >= 0 && enlarged > 0)
           || q_set_error_errno(error, failure, "cannot enlarge QEMU's socket buffer");
}

/* ------------------------------------------------------------------ requests */

ReadAhead *
read_ahead_new(ReplicationImage *image, bool deep)
{
    ReadAhead *ahead = g_new0(ReadAhead, 1);

    ahead->image = image;
    ahead->depth = deep ? DEEP_REQUESTS : SHALLOW_REQUESTS;
    ahead->request_clusters = deep ? DEEP_CLUSTERS : 1;
    ahead->buffers = g_malloc(ahead->depth * ahead->request_clusters * VMA_CLUSTER_BYTES);
    return ahead;
}

static uint8_t *
buffer_of(const ReadAhead *ahead, size_t slot)
{
    return ahead->buffers + slot * ahead->request_clusters * VMA_CLUSTER_BYTES;
}

static bool
await_oldest(ReadAhead *ahead, GError **error)
{
    int64_t cookie = ahead->ring[ahead->head].cookie;

    ahead->ring[ahead->head].cookie = 0;
    return cookie == 0 || replication_image_read_finish(ahead->image, cookie, error);
}

static void
drop_oldest(ReadAhead *ahead)
{
    ahead->head = (ahead->head + 1) % ahead->depth;
    ahead->outstanding--;
}

static void
drain(ReadAhead *ahead)
{
    while (ahead->outstanding > 0) {
        await_oldest(ahead, NULL);
        drop_oldest(ahead);
    }
}

void
read_ahead_free(ReadAhead *ahead)
{
    if (ahead != NULL) {
        drain(ahead);
        g_free(ahead->buffers);
        g_free(ahead);
    }
}

void
read_ahead_plan(ReadAhead *ahead, uint64_t first, size_t count, const uint8_t *flags)
{
    drain(ahead);
    ahead->flags = flags;
    ahead->next = first;
    ahead->end = first + count;
}

/* Skips up to @limit clusters that have data, or that have none. Returns: how many */
static size_t
skip(ReadAhead *ahead, bool data, size_t limit)
{
    size_t count = 0;

    while (count < limit && ahead->next < ahead->end
           && ((*ahead->flags & REPLICATION_HAS_DATA) != 0) == data) {
        ahead->flags++;
        ahead->next++;
        count++;
    }
    return count;
}

static bool
fill(ReadAhead *ahead, GError **error)
{
    uint64_t size = replication_image_size(ahead->image);

    while (ahead->outstanding < ahead->depth) {
        skip(ahead, false, SIZE_MAX);
        uint64_t offset = ahead->next * VMA_CLUSTER_BYTES;
        size_t clusters = skip(ahead, true, ahead->request_clusters);
        size_t slot = (ahead->head + ahead->outstanding) % ahead->depth;

        if (clusters == 0 || offset >= size) {
            break;
        }
        size_t length = (size_t)MIN(clusters * VMA_CLUSTER_BYTES, size - offset);
        int64_t cookie = replication_image_read_start(ahead->image, buffer_of(ahead, slot), length,
                                                      offset, error);
        if (cookie < 0) {
            return false;
        }
        ahead->ring[slot] = (Request){ .cookie = cookie, .offset = offset, .length = length };
        ahead->outstanding++;
    }
    return true;
}

bool
read_ahead_take(ReadAhead *ahead, void *buffer, size_t length, uint64_t offset, GError **error)
{
    for (size_t done = 0; done < length;) {
        if (!fill(ahead, error)) {
            return false;
        }
        Request *oldest = &ahead->ring[ahead->head];
        g_assert(ahead->outstanding > 0 && oldest->offset + oldest->taken == offset + done);
        if (oldest->taken == 0
            && !(await_oldest(ahead, error)
                 && replication_image_reread_saved(ahead->image, buffer_of(ahead, ahead->head),
                                                   oldest->length, oldest->offset, error))) {
            return false;
        }
        size_t piece = MIN(length - done, oldest->length - oldest->taken);
        memcpy((uint8_t *)buffer + done, buffer_of(ahead, ahead->head) + oldest->taken, piece);
        done += piece;
        oldest->taken += piece;
        if (oldest->taken == oldest->length) {
            drop_oldest(ahead);
        }
    }
    return true;
}
