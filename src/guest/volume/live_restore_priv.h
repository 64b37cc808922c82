#pragma once
#include "guest/volume/live_restore.h"
#include "sys/paths.h"

#define LIVE_RESTORE_INDEX_DIR Q_STATE_DIR "/live-restore" /* VMID-ID: a directory, or a link */

/** live_restore_read: @restore: (out): NULL if there is no record.
 *  @version: (out) (optional): CFS_ABSENT also if only the node's copy exists */
bool live_restore_read(CfsClient *cfs, uint32_t vmid, LiveRestore **restore, uint64_t *version,
                       GError **error);

/** live_restore_applies: whether @section is the configuration that @restore has made */
bool live_restore_applies(const LiveRestore *restore, const GuestSection *section);

bool live_restore_remove_record(CfsClient *cfs, uint32_t vmid, uint64_t version);

/* The node's copy of the record. */
void live_restore_save_local(const LiveRestore *restore);
void live_restore_publish_local(CfsClient *cfs, const LiveRestore *restore);
void live_restore_remove_local(uint32_t vmid);
