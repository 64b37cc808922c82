#pragma once
#include "guest/core/config.h"
#include "replication/core/validity.h"
#include "storage/storage.h"

/* Whether the copies on this node are fit to start a guest from, and the start that makes them its
 * disks. */

/** replica_doubt: (transfer full): why the images of @volumes here may be of two instants, and what
 * to do; NULL: they are as the last run has left them. Touches only files, and waits for nothing.
 */
char *replica_doubt(const Replica *replica, StorageSet *set, GPtrArray *volumes);

/** replica_doubt_with_source: (transfer full): @doubt with the advice for an online @source.
 *  @node: has the replica */
char *replica_doubt_with_source(const char *doubt, const char *job, const char *source,
                                const char *node);

/* Whether a VM can start from a replica. HA's prediction and the start both use this. */
typedef struct {
    GPtrArray *needed; /* the IDs of the volumes that count */
    ReplicaVerdict verdict;
    char *doubt; /* (nullable): replica_doubt() of those that the replica has */
} ReplicaAssessment;

/** replica_assess: by the last copy_labels_check(). Touches only files, and waits for nothing. */
ReplicaAssessment replica_assess(const Replica *replica, StorageSet *set,
                                 const GuestConfig *config);
void replica_assessment_clear(ReplicaAssessment *assessment);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(ReplicaAssessment, replica_assessment_clear)

/** replica_check_labels: copy_labels_check(), which only a volume that the VM needs can fail. */
[[nodiscard]] bool replica_check_labels(Replica *replica, StorageSet *set,
                                        const GuestConfig *config, GError **error);

/** replica_accept_images: a person has looked: the guest can start from the images that are here.
 * Errors: Q_ERROR_CONFLICT: one is an unfinished copy */
bool replica_accept_images(CfsClient *cfs, uint32_t vmid, GError **error);

/**
 * replica_claim:
 *
 * The guest starts on this node: its disks here are no copy any more. Ends a receiver, finishes or
 * drops what was coming. Fine if there was no copy.
 *
 * Errors: Q_ERROR_CONFLICT: a disk here is an unfinished copy, or of another instant than the
 * others; nothing may start from it
 */
bool replica_claim(CfsClient *cfs, uint32_t vmid, void (*say)(const char *line, gpointer data),
                   gpointer data, GError **error);

/** replica_settle_own: before the disks of a guest on this node are read, or their snapshots used:
 *  if it has not run here yet, they may be in the middle of the last run that came. */
bool replica_settle_own(CfsClient *cfs, uint32_t vmid, GError **error);

/** replica_receiver: this process receives, and is ended when the guest is to start here. */
bool replica_receiver(uint32_t vmid, GError **error);
void replica_end_receiver(uint32_t vmid); /* kills it, and waits */

/** replica_end_session_receiver: kills the receiver of a synchronous session, which may wait for a
 *  source that has given up on it. */
void replica_end_session_receiver(uint32_t vmid);

/** replica_close_dead_session: G2: marks the images of a session whose receiver or node has died,
 *  so that later edits show. The caller has the lock, and writes the record.
 *  Returns: false: try again soon */
bool replica_close_dead_session(Replica *replica, StorageSet *set);
