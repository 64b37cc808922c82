#pragma once
#include "guest/config/file.h"
#include "replication/source/run.h"
#include "replication/sync/sync_relay.h"

/* The background copy of a synchronous session: a run that reads the disks of the running VM while
 * the mirrors send its new writes. The caller has a replication operation until sync_copy_end(). */
typedef struct SyncCopy SyncCopy;

/** sync_copy_new: @starting: the VM's start waits for sync_copy_capture(). */
SyncCopy *sync_copy_new(const ReplicationRun *run, bool starting, GError **error);
void sync_copy_free(SyncCopy *copy); /* NULL is fine. After the relay, which uses its stream */

/** sync_copy_connect: may be called again after a failure.
 *  @needs_run: (out) (optional): the target wants an ordinary run first, and has hung up */
bool sync_copy_connect(SyncCopy *copy, bool *needs_run, GError **error);

/** sync_copy_capture: once the mirrors are attached, and while no write is held. Before
 *  sync_copy_connect(), @base (nullable) is the generation that the target is expected to have. */
bool sync_copy_capture(SyncCopy *copy, const char *base, GError **error);

/** sync_copy_send: @arrived: the session has attached its mirrors in a live migration to this node
 */
bool sync_copy_send(SyncCopy *copy, SyncRelay *relay, bool arrived, GError **error);
bool sync_copy_finish(SyncCopy *copy, SyncRelay *relay, GError **error);

/** sync_copy_end: also after a failure; while no write is held. */
void sync_copy_end(SyncCopy *copy);

/* All borrowed. */
GPtrArray *sync_copy_volumes(const SyncCopy *copy); /* in the stream's order */
const GuestFile *sync_copy_file(const SyncCopy *copy);
const char *sync_copy_boot(const SyncCopy *copy); /* the target's */
/** sync_copy_twins: its members are the volumes that can have twins */
JsonObject *sync_copy_twins(const SyncCopy *copy);

int sync_copy_efi_disk(const SyncCopy *copy);         /* for SyncRelayOptions */
bool sync_copy_is_first(const SyncCopy *copy);        /* the target lacks a whole volume */
int64_t sync_copy_branch(const SyncCopy *copy);       /* of the replica's position */
bool sync_copy_tpm_has_changed(const SyncCopy *copy); /* Y8: since it was sent */
/** sync_copy_send_tpm: once in sync: sends a changed TPM state among the guest's writes.
 *  Returns: whether the target has the current one */
bool sync_copy_send_tpm(SyncCopy *copy, SyncRelay *relay);

/** sync_copy_bitmaps: (transfer full): the names of the job's dirty bitmaps in QEMU */
GPtrArray *sync_copy_bitmaps(const SyncCopy *copy);

/** sync_copy_add_volume: after the copy, the target has got @volid too.
 *  @file: (transfer full): the configuration that has it */
void sync_copy_add_volume(SyncCopy *copy, GuestFile *file, const char *volid, bool has_twins);
