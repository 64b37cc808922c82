#pragma once
#include "replication/core/replica.h"
#include "storage/storage.h"
#include "sys/file.h"

/*
 * The copies that this node keeps: records in /var/lib/quorate/replica/VMID/JOB.json, images where
 * the guest would look for them, and beside each what the next generation changes (".NAME.in", a
 * qcow2 over the image; or the stage of a storage that receives snapshots), until all of it is
 * here. Whoever changes anything holds the guest's lock.
 */

enum { REPLICA_WAIT_MS = 10000 }; /* for whoever receives to come to an end */

/** replica_lock: Errors: Q_ERROR_BUSY: somebody receives */
QFileLock *replica_lock(uint32_t vmid, int wait_ms, GError **error);

/** replica_check_not_newer: fails if a newer release wrote a record of the VM's volumes on this
 *  node. They must then be neither used nor changed, so replica_lock() fails too. */
[[nodiscard]] bool replica_check_not_newer(uint32_t vmid, GError **error);

Replica *replica_read(uint32_t vmid, const char *job); /* new if there is none */
bool replica_write(Replica *replica, GError **error) Q_MUST_CHECK;
void replica_forget(uint32_t vmid, const char *job);

/** replica_stamp_path: (transfer full): of a session's write stamp (block/write_stamp.h). The
 * stamps are removed when a record without an open session is written. */
char *replica_stamp_path(const Replica *replica, const char *volid);

/** replica_list: (element-type Replica): @vmid 0: all that this node keeps. */
GPtrArray *replica_list(uint32_t vmid);
bool replica_is_unclaimed(uint32_t vmid); /* this node has a replica that is not promoted */

/** replica_image: where a volume's image is, and the changes to it. @changes, @format: (out)
 *  (optional) (transfer full) */
char *replica_image(StorageSet *set, const char *volid, char **changes, char **format,
                    GError **error);

/** replica_find: makes the image of @volid usable, if there is one. @there: (out)
 * Errors: the storage does not answer: that says nothing of the image */
bool replica_find(StorageSet *set, const char *volid, bool *there, GError **error);

/** replica_mark: notes what the images of the complete generation look like. An old one may come
 * back when a file system is mounted late, or somebody may restore one: increments do not fit
 * those. */
void replica_mark(Replica *replica, StorageSet *set);
void replica_mark_image(Replica *replica, const char *volid, const char *path); /* one of them */
ReplicaImage replica_image_now(const Replica *replica, const char *volid, const char *path);
bool replica_is_as_left(const Replica *replica, const char *volid, const char *path);
/** replica_matches_mark: it is as it was left, and has a mark that would show an edit. */
bool replica_matches_mark(const Replica *replica, const char *volid, const char *path);
bool replica_is_edited(const Replica *replica, const char *volid, const char *path);

/** replica_look_again: images that were gone and are back as they were left belong to the complete
 * generation again. The caller has the lock. Returns: there were some */
bool replica_look_again(Replica *replica, StorageSet *set);

/** replica_check_room: whether the changes that have come can be put into place. A storage that is
 * full in the middle of it would leave neither the old generation nor the new one. */
[[nodiscard]] bool replica_check_room(const Replica *replica, StorageSet *set, GError **error);

/** replica_settle: does what its state leaves to be done after an interruption. */
bool replica_settle(Replica *replica, StorageSet *set, GError **error);
/** replica_settle_run: the same for the receiver of a run.
 *  @untouched: (nullable) (element-type utf8): the volumes that it has not written in place. If
 *  another program has edited one, its mark keeps showing that.
 *  @labels: false while a paused VM waits for it: only the record gets the position */
bool replica_settle_run(Replica *replica, StorageSet *set, GPtrArray *untouched, bool labels,
                        GError **error);

/** replica_succeed: images are named after the guest, not after a job: before @heir gets a copy,
 * what other jobs have left of the guest here becomes a part of it. The caller has the lock. */
bool replica_succeed(Replica *heir, StorageSet *set, GError **error);

/** replica_abandon: before a new VM gets the ID @vmid: invalidates the replicas of earlier VMs on
 * all nodes. On this node those of a destroyed VM are deleted, and others stay as unreferenced
 * volumes. Does nothing while there is a VM @vmid. */
bool replica_abandon(CfsClient *cfs, uint32_t vmid, GError **error);

/** replica_shed: deletes the images of volumes that the guest had once. @named: (element-type
 * utf8): those of its configuration: they stay, also if they are not copied any more */
bool replica_shed(Replica *replica, StorageSet *set, CfsClient *cfs, GPtrArray *named,
                  GError **error);

/** replica_remove: the record, and the images that runs have made. */
bool replica_remove(Replica *replica, StorageSet *set, CfsClient *cfs, GError **error);

bool replica_is_of_move(const Replica *replica); /* made by a migration, not by a job */

/** replica_adopt: the guest has moved here: its disks @volids are no copy any more. The caller has
 * the lock. Errors: Q_ERROR_CONFLICT: one is not complete */
bool replica_adopt(Replica *replica, GPtrArray *volids, GError **error);

/** replica_leave: the guest has moved away, and has @volids there: removes them here, but for what
 * is a copy of it by now, which only loses the migration's snapshots. Errors: Q_ERROR_BUSY: it is
 * on its way back; Q_ERROR_IO: some stay, and why has been said */
bool replica_leave(CfsClient *cfs, StorageSet *set, uint32_t vmid, GPtrArray *volids,
                   void (*say)(const char *line, gpointer data), gpointer data, GError **error);
