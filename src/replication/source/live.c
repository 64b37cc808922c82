#include "replication/source/live.h"
#include <gio/gunixsocketaddress.h>

#define FINDER_FROM_BYTES ((uint64_t)256 << 30) /* a smaller disk takes few requests anyway */

typedef enum { FOR_DISK, FOR_SAVED, FOR_FINDER } Purpose;

/* QEMU aborts when a client hangs up on a disk in an I/O thread, as ours does when it is killed. So
 * it holds our end of the connection itself, until it has closed its own. */
static ReplicationImage *
connect_to(uint32_t vmid, const LiveDisk *disk, Purpose purpose, const char *socket,
           const char *bitmap, GError **error)
{
    g_autofree char *id = live_export_name(disk, purpose == FOR_SAVED);
    g_autofree char *fd_name = g_strconcat(id, purpose == FOR_FINDER ? LIVE_FINDER_FD : "", NULL);
    bool maps = purpose != FOR_FINDER;

    if (disk->thread == NULL) {
        return replication_image_connect(socket, id, bitmap, maps, error);
    }
    g_autoptr(GSocketAddress) address = g_unix_socket_address_new(socket);
    g_autoptr(GSocket) line = g_socket_new(G_SOCKET_FAMILY_UNIX, G_SOCKET_TYPE_STREAM, 0, NULL);
    g_autoptr(Qmp) qmp = qmp_connect(vmid, QMP_CONNECT_MS, error);

    if (qmp == NULL) {
        return NULL;
    }
    if (line == NULL || !g_socket_connect(line, address, NULL, NULL)) {
        q_set_error(error, Q_ERROR_IO, "the VM's disk cannot be read at '%s'", socket);
        return NULL;
    }
    return qmp_give_fd(qmp, fd_name, g_socket_get_fd(line), error)
               ? replication_image_borrow(g_socket_get_fd(line), id, bitmap, maps, error)
               : NULL;
}

ReplicationImage *
live_open(uint32_t vmid, const LiveDisk *disk, bool held, const char *socket, const char *bitmap,
          GError **error)
{
    g_autoptr(ReplicationImage) image = connect_to(vmid, disk, FOR_DISK, socket, bitmap, error);

    if (image != NULL && held) {
        ReplicationImage *saved =
            connect_to(vmid, disk, FOR_SAVED, socket, REPLICATION_ALLOCATED, error);
        if (saved == NULL) {
            return NULL;
        }
        replication_image_take_saved(image, saved);
    }
    if (image != NULL && held && bitmap != NULL && disk->size >= FINDER_FROM_BYTES) {
        ReplicationImage *finder = connect_to(vmid, disk, FOR_FINDER, socket, bitmap, error);
        if (finder == NULL) {
            return NULL;
        }
        replication_image_take_finder(image, finder);
    }
    return g_steal_pointer(&image);
}
