#pragma once
#include <stdbool.h>
#include "storage/core/ability.h"
#include "storage/core/snapshot.h"
#include "storage/storage.h"

/*
 * What can be done with a guest's volume beside making and freeing it. Volumes are named by their
 * ids ("tank:vm-100-disk-0"); all calls may wait, some for long, and none belongs in a main loop.
 * Where a volume is open in a running QEMU and storage_snapshot_by_qemu() says so, the guest's side
 * (guest/) does the snapshot by QMP instead; everything else works on volumes that nobody writes.
 */

/** storage_can: @snapshot (nullable). Cheap: no command is run. False for what is no volume. */
bool storage_can(StorageSet *set, const char *volid, StorageAbility ability, const char *snapshot);

/** storage_snapshot_by_qemu: true: a snapshot of this volume is one inside its image (qcow2) or
 *  made by a driver in QEMU (rbd): while a guest runs, QMP has to do it. */
bool storage_snapshot_by_qemu(StorageSet *set, const char *volid);

/** storage_snapshots: (transfer full) (element-type StorageSnapshot), oldest first. Without the
 *  points of replication: these stand in nobody's way, and go where they would. */
GPtrArray *storage_snapshots(StorageSet *set, const char *volid, GError **error);
GPtrArray *storage_snapshots_and_points(StorageSet *set, const char *volid, GError **error);

bool storage_snapshot(StorageSet *set, const char *volid, const char *name, GError **error);
/** storage_snapshot_remove: a snapshot that is not there is fine. */
bool storage_snapshot_remove(StorageSet *set, const char *volid, const char *name, GError **error);
/** storage_snapshot_discard: likewise. One that another tool holds or has cloned is no longer
 *  listed, and is removed when that ends. */
bool storage_snapshot_discard(StorageSet *set, const char *volid, const char *name, GError **error);
/** storage_snapshot_hold: keeps other tools from removing it, if the storage can. Returns: whether
 *  it has added a hold */
bool storage_snapshot_hold(StorageSet *set, const char *volid, const char *name);
/** storage_snapshot_release: @name: NULL for all that storage_snapshot_hold() has held */
void storage_snapshot_release(StorageSet *set, const char *volid, const char *name);
/** storage_snapshot_open: (transfer full): the path of a raw image that reads as the snapshot,
 * until storage_snapshot_close(). Only where storage_streams(). */
char *storage_snapshot_open(StorageSet *set, const char *volid, const char *name, GError **error);
void storage_snapshot_close(StorageSet *set, const char *volid, const char *name);
/** storage_check_rollback: whether storage_rollback() can do it. Errors: Q_ERROR_NOT_FOUND;
 *  Q_ERROR_CONFLICT where younger snapshots stand in the way; they are named. */
[[nodiscard]] bool storage_check_rollback(StorageSet *set, const char *volid, const char *name,
                                          GError **error);
bool storage_rollback(StorageSet *set, const char *volid, const char *name, GError **error);
/** storage_restore: as storage_rollback(), but all later snapshots stay. On ZFS it then takes as
 *  long as writing the changes back. */
bool storage_restore(StorageSet *set, const char *volid, const char *name, GError **error);

/** storage_check_growth: Errors: Q_ERROR_FULL: it could never be filled. Disks do not shrink again,
 *  so that a slip of the finger stays. */
[[nodiscard]] bool storage_check_growth(StorageSet *set, CfsClient *cfs, const char *volid,
                                        uint64_t from_bytes, uint64_t to_bytes, GError **error);

/** storage_resize: grows only, and the new part reads as zero; on thick LVM that can take hours. A
 *  running QEMU is told by the caller afterwards (block_resize). */
bool storage_resize(StorageSet *set, CfsClient *cfs, const char *volid, uint64_t size_bytes,
                    GError **error);

/** storage_unreserve: releases the reserved_bytes of a volume that will not be written again. */
bool storage_unreserve(StorageSet *set, const char *volid, GError **error);

/** storage_resize_by_qemu: true: while a guest runs, block_resize alone grows the volume, and
 *  storage_resize() would meet QEMU's lock on the image. */
bool storage_resize_by_qemu(StorageSet *set, const char *volid);

/** storage_make_template: "vm-100-disk-0" becomes "base-100-disk-0", read-only.
 *  Returns: (transfer full): the new volume id */
char *storage_make_template(StorageSet *set, CfsClient *cfs, const char *volid, GError **error);

/** storage_clone: a linked clone for guest @vmid. @snapshot NULL: of a template.
 *  Returns: (transfer full): the new volume id */
char *storage_clone(StorageSet *set, CfsClient *cfs, const char *volid, const char *snapshot,
                    uint32_t vmid, GError **error);

/** storage_check_unused: before a guest is removed. Errors: Q_ERROR_BUSY: linked clones stand on
 * the volume; others: nobody can tell now, and storage_free() will not remove it either. */
[[nodiscard]] bool storage_check_unused(StorageSet *set, const char *volid, GError **error);

/** storage_rename: gives the volume to guest @vmid. @name NULL: the lowest free one.
 *  Returns: (transfer full): the new volume id */
char *storage_rename(StorageSet *set, CfsClient *cfs, const char *volid, uint32_t vmid,
                     const char *name, GError **error);

/**
 * storage_copy:
 * @snapshot: (nullable): as the source was then
 * @kib_s: 0: no limit
 * @progress: (nullable): called each second with bytes done and in all; false cancels
 *
 * Copies the content of a volume that no running guest writes into another that storage_alloc()
 * made, at least as large. Zeroes are not written.
 */
bool storage_copy(StorageSet *set, const char *from, const char *snapshot, const char *to,
                  int64_t kib_s, bool (*progress)(uint64_t done, uint64_t all, gpointer data),
                  gpointer data, GError **error);

/** storage_copy_in_use: the same for a raw volume that a VM has open. Blocks that the VM writes
 *  meanwhile have any content in the copy. Both volumes stay active.
 *  @is_direct: the VM bypasses the page cache, so the copy has to as well */
bool storage_copy_in_use(StorageSet *set, const char *from, bool is_direct, const char *to,
                         int64_t kib_s,
                         bool (*progress)(uint64_t done, uint64_t all, gpointer data),
                         gpointer data, GError **error);

/**
 * storage_send, storage_receive: a volume as a stream of the storage's own kind (zfs send, btrfs
 * send) between two nodes; only where STORAGE_CAN_REPLICATE.
 * @base: (nullable): a snapshot that both sides have: only what changed since travels
 * @snapshot: what is sent; storage_receive() has made it when it returns true, or nothing at all.
 *   Until then the volume on the receiving side reads as before.
 * @fd: borrowed; a pipe or socket
 */
bool storage_send(StorageSet *set, const char *volid, const char *base, const char *snapshot,
                  int fd, GError **error);
bool storage_receive(StorageSet *set, const char *volid, const char *base, const char *snapshot,
                     int fd, GError **error);

/*
 * The stage of a volume: its next state, received beside it or so that it can be undone. After a
 * drop the volume, which need not exist, reads as before, whichever process died and whatever a
 * receiving tool still does. Only where STORAGE_CAN_REPLICATE; nothing else uses the volume or its
 * snapshots until the commit or drop.
 */

/** storage_check_send: Errors: Q_ERROR_UNSUPPORTED: this node's tools could damage @volid if they
 *  sent it, so it has no streams; others: that is unknown */
[[nodiscard]] bool storage_check_send(StorageSet *set, const char *volid, GError **error);

/** storage_streams: whether copies of @volid are best made of its snapshots, on @storage (NULL: the
 *  same) of another node. */
bool storage_streams(StorageSet *set, const char *volid, const char *storage);

/** storage_stage_begin: @base: (nullable): the volume's snapshot that the first stream builds on */
bool storage_stage_begin(StorageSet *set, const char *volid, const char *base, GError **error);

/** storage_stage_receive: one storage_send() more. It is on disk when this returns true. */
bool storage_stage_receive(StorageSet *set, const char *volid, const char *snapshot, int fd,
                           GError **error);

/** storage_stage_commit: the volume reads as the last snapshot that came, and has all that came; of
 *  its own, those up to the base are sure to stay. Interrupted, it is called again. */
bool storage_stage_commit(StorageSet *set, const char *volid, GError **error) Q_MUST_CHECK;

/** storage_stage_drop: instead of a commit, which must not follow; fine if there is no stage. */
bool storage_stage_drop(StorageSet *set, const char *volid, GError **error);

/** storage_is_unwritten: whether it is certain that @volid reads like its newest snapshot. */
bool storage_is_unwritten(StorageSet *set, const char *volid);

/** storage_pass_on: volume @to, on the same storage and made if need be, gets @snapshot of @from,
 *  with its id, and reads like it. @from may lose it; neither needs the other afterwards.
 *  @base: (nullable): the one that was passed on before */
bool storage_pass_on(StorageSet *set, const char *from, const char *base, const char *snapshot,
                     const char *to, GError **error);
