#pragma once
#include "guest/core/pending.h"

/*
 * Snapshots in a guest's configuration: [NAME] is the main section as it was, `parent` says which
 * snapshot a state comes from. The file is written before the disks are touched (`snapstate`, and
 * `lock` in the main section) and after, so that what was cut in the middle can be seen and
 * removed.
 */

/** guest_snapshot_begin: Errors: Q_ERROR_INVALID (the name), Q_ERROR_EXISTS "snapshot name 'X'
 *  already used". @description (nullable). Sets `lock: snapshot`. */
GuestSection *guest_snapshot_begin(GuestConfig *config, const char *name, const char *description,
                                   int64_t now_s, GError **error);

/** guest_snapshot_done: it is there: the present state comes from it. Removes the lock. */
void guest_snapshot_done(GuestConfig *config, const char *name);

/** guest_snapshot_begin_delete: `lock: snapshot-delete`. Errors: Q_ERROR_NOT_FOUND */
bool guest_snapshot_begin_delete(GuestConfig *config, const char *name, GError **error);

/**
 * guest_snapshot_forget: takes [NAME] out; what came from it now comes from its parent. Volumes
 * that only it had become unusedN; its saved state goes into @change->freed. Removes the lock.
 */
void guest_snapshot_forget(GuestConfig *config, const char *name, const GuestChange *change);

/**
 * guest_snapshot_restore: the main section becomes that of the snapshot, but for description, the
 * unused volumes, and @generation (nullable), which replaces `vmgenid` if there is one. Disks that
 * the snapshot does not have become unusedN; pending changes are dropped. Who has protected the
 * guest since means it to stay so.
 */
void guest_snapshot_restore(GuestConfig *config, const char *name, const char *generation,
                            const GuestChange *change);

/** guest_forget_state: the memory saved by a suspend to disk is used or given up: its keys go from
 *  @main, its volume into @freed. */
void guest_forget_state(GuestSection *main, GPtrArray *freed);

/** guest_snapshot_is_newer: the snapshot @section was begun after @created_s (0: unknown), so a
 *  volume's snapshot of that time is not part of it. */
bool guest_snapshot_is_newer(const GuestSection *section, int64_t created_s);

/* A section with `snapstate` is the journal entry of a snapshot: the node removes its remains. */
const char *guest_snapshot_partial(const GuestConfig *config); /* (nullable): its name */
