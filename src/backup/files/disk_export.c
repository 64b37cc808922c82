#include "backup/files/disk_export.h"
#include <errno.h>
#include <poll.h>
#include <stdckdint.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>
#include "backup/files/channel.h"
#include "sys/fd.h"

constexpr uint32_t READ_MAX_BYTES = 32 << 20;
constexpr uint32_t OPTION_MAX_BYTES = 4096;
constexpr int OPTIONS_MAX = 16;
constexpr int CLIENT_TIMEOUT_S = 120;
constexpr size_t FDS_MAX = 2 + 2 * VMA_DEVICES_MAX;

constexpr uint64_t OPTION_MAGIC = 0x49484156454f5054;
constexpr uint64_t OPTION_REPLY_MAGIC = 0x3e889045565a9;
constexpr uint32_t REQUEST_MAGIC = 0x25609513;
constexpr uint32_t REPLY_MAGIC = 0x67446698;
constexpr uint32_t OPTION_EXPORT_NAME = 1;
constexpr uint32_t REPLY_UNSUPPORTED = 0x80000001;
constexpr uint32_t COMMAND_READ = 0;

static bool
receive(int fd, void *bytes, size_t length)
{
    return length == 0 || recv(fd, bytes, length, MSG_WAITALL) == (ssize_t)length;
}

static bool
receive_number(int fd, size_t bytes, uint64_t *value)
{
    uint64_t big = 0;
    bool done = receive(fd, (char *)&big + sizeof big - bytes, bytes);

    *value = GUINT64_FROM_BE(big);
    return done;
}

static bool
send_number(int fd, size_t bytes, uint64_t value)
{
    uint64_t big = GUINT64_TO_BE(value);

    return q_write_all(fd, (char *)&big + sizeof big - bytes, bytes);
}

static const VmaDevice *
open_export(int fd, const VmaHeader *header, const char *name)
{
    constexpr int HAS_FLAGS_AND_READ_ONLY = 3;
    static const uint8_t reserved[124];

    for (guint i = 0; i < header->devices->len; i++) {
        const VmaDevice *device = header->devices->pdata[i];

        if (strcmp(device->name, name) == 0 && send_number(fd, 8, device->size_bytes)
            && send_number(fd, 2, HAS_FLAGS_AND_READ_ONLY)
            && q_write_all(fd, reserved, sizeof reserved)) {
            return device;
        }
    }
    return nullptr;
}

static const VmaDevice *
negotiate(int fd, const VmaHeader *header)
{
    constexpr int FIXED_NEWSTYLE = 1;
    uint64_t flags, magic, option, length;
    bool ok = q_write_all(fd, "NBDMAGIC", 8) && send_number(fd, 8, OPTION_MAGIC)
              && send_number(fd, 2, FIXED_NEWSTYLE) && receive_number(fd, 4, &flags);

    for (int i = 0; ok && i < OPTIONS_MAX; i++) {
        char value[OPTION_MAX_BYTES + 1] = "";

        ok = receive_number(fd, 8, &magic) && magic == OPTION_MAGIC
             && receive_number(fd, 4, &option) && receive_number(fd, 4, &length)
             && length <= OPTION_MAX_BYTES && receive(fd, value, length);
        if (ok && option == OPTION_EXPORT_NAME) {
            return open_export(fd, header, value);
        }
        ok = ok && send_number(fd, 8, OPTION_REPLY_MAGIC) && send_number(fd, 4, option)
             && send_number(fd, 4, REPLY_UNSUPPORTED) && send_number(fd, 4, 0);
    }
    return nullptr;
}

/* Returns: false if the connection is to be closed, which any command but a read causes */
static bool
serve_request(int fd, const VmaDevice *device, DiskExportRead read, gpointer data)
{
    uint64_t magic, command, cookie, offset, length, end;

    if (!receive_number(fd, 4, &magic) || magic != REQUEST_MAGIC || !receive_number(fd, 4, &command)
        || !receive_number(fd, 8, &cookie) || !receive_number(fd, 8, &offset)
        || !receive_number(fd, 4, &length) || (command & 0xffff) != COMMAND_READ || length == 0
        || length > READ_MAX_BYTES || ckd_add(&end, offset, length) || end > device->size_bytes) {
        return false;
    }
    g_autofree void *bytes = g_malloc(length);
    bool is_read = read(data, device, offset, bytes, length);
    return send_number(fd, 8, (uint64_t)REPLY_MAGIC << 32 | (is_read ? 0 : EIO))
           && send_number(fd, 8, cookie) && (!is_read || q_write_all(fd, bytes, length));
}

void
disk_export_serve(int listener, int stop_fd, const VmaHeader *header, DiskExportRead read,
                  gpointer data)
{
    struct pollfd fds[FDS_MAX] = { { stop_fd, POLLIN, 0 }, { listener, POLLIN, 0 } };
    const VmaDevice *devices[FDS_MAX];
    size_t count = 2;

    while (fds[0].revents == 0) {
        if (poll(fds, count, -1) < 0) {
            continue;
        }
        for (size_t i = count - 1; i >= 2; i--) {
            if (fds[i].revents != 0 && !serve_request(fds[i].fd, devices[i], read, data)) {
                close(fds[i].fd);
                fds[i] = fds[--count];
                devices[i] = devices[count];
            }
        }
        int fd = fds[1].revents != 0 ? accept4(listener, nullptr, nullptr, SOCK_CLOEXEC) : -1;
        if (fd < 0) {
            continue;
        }
        channel_set_timeout(fd, CLIENT_TIMEOUT_S);
        if (count < FDS_MAX && (devices[count] = negotiate(fd, header)) != nullptr) {
            fds[count++] = (struct pollfd){ fd, POLLIN, 0 };
        } else {
            close(fd);
        }
    }
    while (count > 2) {
        close(fds[--count].fd);
    }
}
