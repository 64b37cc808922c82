#pragma once
#include "replication/source/live.h"

/*
 * QEMU's side of a synchronous session: on each disk a write-blocking mirror job that copies
 * nothing itself, and passes every write to the relay (sync_relay.h) before it completes.
 */

typedef enum {
    SYNC_MIRROR_SESSION,   /* while the relay is dead, writes wait for its successor */
    SYNC_MIRROR_MIGRATION, /* then the job stops with an error, and writes complete */
} SyncMirrorOwner;

char *sync_mirror_socket(uint32_t vmid, SyncMirrorOwner owner); /* (transfer full): the relay's */

/** sync_mirror_disks: (transfer full) (element-type LiveDisk): those of @volumes that QEMU can
 *  write to, the EFI disk included. */
GPtrArray *sync_mirror_disks(Qmp *qmp, const GuestSection *config, GPtrArray *volumes,
                             GError **error);

/** sync_mirror_attach: fails unless the VM is paused: QEMU 7.2 mishandles a write while the job
 *  starts. */
bool sync_mirror_attach(Qmp *qmp, uint32_t vmid, SyncMirrorOwner owner, GPtrArray *disks,
                        GPtrArray *volumes, GError **error);

/** sync_mirror_activate: takes over the images after an incoming migration, as `cont` would. */
bool sync_mirror_activate(Qmp *qmp, uint32_t vmid, GPtrArray *disks, GError **error);

/** sync_mirror_count: of the running mirrors; -1 on failure */
int sync_mirror_count(Qmp *qmp, SyncMirrorOwner owner, GError **error);

/** sync_mirror_drain: returns when all writes that were in flight have completed. */
bool sync_mirror_drain(Qmp *qmp, GError **error);

/** sync_mirror_detach: only after the relay has released the writes (Y3). Fine if there is none. */
bool sync_mirror_detach(uint32_t vmid, SyncMirrorOwner owner, GError **error);
