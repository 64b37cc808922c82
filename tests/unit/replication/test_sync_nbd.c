#include <sys/socket.h>
#include <unistd.h>
#include "replication/sync/sync_nbd.h"

/* A request to write zeros has no payload. */
static bool
accepts_zeros(uint64_t offset, uint32_t length)
{
    struct [[gnu::packed]] {
        uint32_t magic;
        uint16_t flags, command;
        uint64_t cookie, offset;
        uint32_t length;
    } request = { GUINT32_TO_BE(0x25609513), 0, GUINT16_TO_BE(6), 1, GUINT64_TO_BE(offset),
                  GUINT32_TO_BE(length) };
    SyncNbdWrite received = {};
    int ends[2];

    g_assert_cmpint(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends), ==, 0);
    g_assert_cmpint(write(ends[0], &request, sizeof request), ==, sizeof request);
    bool is_accepted = sync_nbd_receive(ends[1], &received, nullptr);
    close(ends[0]);
    close(ends[1]);
    g_assert_true(received.offset == offset && received.length == length);
    return is_accepted;
}

static void
test_end_of_request(void)
{
    g_assert_true(accepts_zeros(UINT64_C(8) << 40, 4096));
    g_assert_true(accepts_zeros(INT64_MAX - 4096, 4096));
    g_assert_false(accepts_zeros(INT64_MAX - 4095, 4096));
    g_assert_false(accepts_zeros(UINT64_MAX - 511, 4096));
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, nullptr);
    g_test_add_func("/sync-nbd/end-of-request", test_end_of_request);
    return g_test_run();
}
