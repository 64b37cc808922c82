#pragma once
#include "guest/core/drive.h"
#include "guest/qemu/qmp.h"

/*
 * One disk of a running guest, seen through its QEMU: drive-ID limits it, @format is its image.
 * A capture puts a filter between the two that saves what is overwritten.
 *
 * A replication run and a backup can hold the same disk. Each has its own nodes and exports, the
 * later filter is stacked on the earlier one, and either can be removed first. They share QEMU's
 * only NBD server. The monitor serves one client at a time, which keeps their changes apart.
 */
typedef enum { LIVE_REPLICATION, LIVE_BACKUP } LiveOwner;

typedef struct {
    LiveOwner owner;
    GuestDrive *drive; /* owned */
    char *volid;
    char *path;
    char *format; /* name of the node */
    char *thread; /* its I/O thread, in a QEMU that needs care with those; else NULL */
    uint64_t size;
    uint64_t used_bytes; /* at most so much is saved if the guest discards all of it */
    /* For live_hold(). A discard is passed on after the data in its range has been saved. */
    bool drops_discards;
    bool has_timeout;   /* a slow scratch image fails the capture instead of delaying the guest */
    bool keeps_saved;   /* for live_prepare(): replication_image_forget() frees no scratch space */
    JsonObject *cache;  /* as the disk was opened */
    GPtrArray *bitmaps; /* char *: those of replication */
    JsonArray *all_bitmaps; /* as QEMU reports them */
} LiveDisk;
void live_disk_free(LiveDisk *disk);

/** live_disks: (element-type LiveDisk): the disks that @qmp's QEMU has open, of @config. */
GPtrArray *live_disks(Qmp *qmp, const GuestSection *config, GError **error);

/** live_backup_disks: the same for a backup, with the EFI disk. */
GPtrArray *live_backup_disks(Qmp *qmp, const GuestSection *config, GError **error);

/** live_disks_of: one of those two, by @owner. */
GPtrArray *live_disks_of(Qmp *qmp, const GuestSection *config, LiveOwner owner, GError **error);

/** live_find_threaded: @disk: (out) (nullable): the drive @key, if it has a `thread`; without the
 *  facts of its image, because it has two during a copy. */
bool live_find_threaded(Qmp *qmp, const GuestSection *config, const char *key, LiveDisk **disk,
                        GError **error);

/** live_switch_image: the drive of @disk, which has no filter, continues on the node @image
 *  instead of its `format`. The VM must be paused. */
bool live_switch_image(Qmp *qmp, const LiveDisk *disk, const char *image, GError **error);
void live_switch_clean_up(Qmp *qmp, const LiveDisk *disk); /* after an interrupted one */

bool live_has_discards(const LiveDisk *disk); /* its option discard=on */
[[nodiscard]] bool
live_may_forget(const LiveDisk *disk); /* replication_image_forget() has an effect */

char *live_socket_path(uint32_t vmid); /* (transfer full): of QEMU's NBD server */

char *live_bitmap_name(const char *job, const char *generation); /* (transfer full) */
bool live_bitmap_add(Qmp *qmp, const LiveDisk *disk, const char *name, bool recording,
                     GError **error);
bool live_bitmap_merge(Qmp *qmp, const LiveDisk *disk, const char *from, const char *to,
                       GError **error);
/** live_bitmap_count: what has changed since it records. Returns: false if there is no such one */
bool live_bitmap_count(Qmp *qmp, const LiveDisk *disk, const char *name, uint64_t *bytes);
void live_bitmap_remove(Qmp *qmp, const LiveDisk *disk, const char *name);

char *live_scratch_directory(const LiveDisk *disk); /* (transfer full): of live_prepare() */

/** live_prepare: an empty scratch image, known to QEMU. Before the guest is paused: it takes time.
 */
bool live_prepare(Qmp *qmp, const LiveDisk *disk, GError **error);

/** live_prepare_in: as live_prepare(). @directory: (nullable): instead of the default place.
 *  Returns: a descriptor of the scratch image, which the caller closes; -1 on failure */
int live_prepare_in(Qmp *qmp, const LiveDisk *disk, const char *directory, GError **error);

/** live_hold: from now on the disk as it is can be read, whatever the guest writes. With a
 *  @disk->thread the guest has to stand still for it. */
bool live_hold(Qmp *qmp, const LiveDisk *disk, GError **error);

/** live_serve: the held disks (@held false: the disks themselves) at @socket, each with what its
 * bitmap has. */
bool live_serve(Qmp *qmp, GPtrArray *disks, bool held, const char *socket,
                const char *const *bitmaps, GError **error);

/** live_export_name: (transfer full): of the disk, or of its scratch image */
char *live_export_name(const LiveDisk *disk, bool is_saved);

/* QEMU holds a client's socket under the name of its export, and a second one with this suffix. */
#define LIVE_FINDER_FD "-finder"

/** live_release: takes everything away again that the calls above have made; what was not made is
 *  fine. @held: live_hold() was called, or may have been. Returns: false if the filter could not be
 * taken out (it does no harm) */
bool live_release(Qmp *qmp, GPtrArray *disks, bool held, GError **error);
