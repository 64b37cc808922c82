#pragma once
#include "guest/core/drive.h"
#include "guest/qmp.h"
#include "replication/image.h"

/*
 * One disk of a running guest, seen through its QEMU: drive-ID limits it, @format is its image.
 * A capture puts a filter between the two that saves what is overwritten.
 */
typedef struct {
    GuestDrive *drive; /* owned */
    char *volid;
    char *path;
    char *format; /* name of the node */
    char *thread; /* its I/O thread, in a QEMU that needs care with those; else NULL */
    uint64_t size;
    JsonObject *cache;  /* as the disk was opened */
    GPtrArray *bitmaps; /* char *: those of replication */
} LiveDisk;
void live_disk_free(LiveDisk *disk);

/** live_disks: (element-type LiveDisk): the disks that @qmp's QEMU has open, of @config. */
GPtrArray *live_disks(Qmp *qmp, const GuestSection *config, GError **error);

char *live_bitmap_name(const char *job, const char *generation); /* (transfer full) */
bool live_bitmap_add(Qmp *qmp, const LiveDisk *disk, const char *name, bool recording,
                     GError **error);
bool live_bitmap_merge(Qmp *qmp, const LiveDisk *disk, const char *from, const char *to,
                       GError **error);
/** live_bitmap_count: what has changed since it records. Returns: false if there is no such one */
bool live_bitmap_count(Qmp *qmp, const LiveDisk *disk, const char *name, uint64_t *bytes);
void live_bitmap_remove(Qmp *qmp, const LiveDisk *disk, const char *name);

/** live_prepare: an empty scratch image, known to QEMU. Before the guest is paused: it takes time.
 */
bool live_prepare(Qmp *qmp, const LiveDisk *disk, GError **error);

/** live_hold: from now on the disk as it is can be read, whatever the guest writes. With a
 *  @disk->thread the guest has to stand still for it. */
bool live_hold(Qmp *qmp, const LiveDisk *disk, GError **error);

/** live_serve: the held disks (@held false: the disks themselves) at @socket, each with what its
 * bitmap has. */
bool live_serve(Qmp *qmp, GPtrArray *disks, bool held, const char *socket,
                const char *const *bitmaps, GError **error);

/** live_open: @disk as it is served at @socket by guest @vmid, whose monitor must be free.
 *  @held, @bitmap (nullable): as for live_serve() */
ReplicationImage *live_open(uint32_t vmid, const LiveDisk *disk, bool held, const char *socket,
                            const char *bitmap, GError **error);

/** live_release: takes everything away again that the calls above have made; what was not made is
 *  fine. @held: live_hold() was called, or may have been. Returns: false if the filter could not be
 * taken out (it does no harm) */
bool live_release(Qmp *qmp, GPtrArray *disks, bool held, GError **error);
