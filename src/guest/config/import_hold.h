#pragma once
#include "base/import_state.h"
#include "cfs/client/client.h"

/*
 * Imported VMs may still run on the cluster that they came from. Until the administrator confirms
 * that they do not, nothing starts them or touches their disks by itself: not HA, `onboot`,
 * replication or backup jobs.
 */

#define IMPORT_JOURNAL_FILE IMPORT_DIR "/journal" /* see import/apply.c */
#define IMPORT_ARCHIVE_TIME "\nt " /* in the journal, before the time of its archive */

#define IMPORT_HOLD_TEXT                                                                           \
    "the import is not confirmed; when no imported VM runs on the old cluster any more, run "      \
    "'pvecm import --confirm'"

/** guest_import_state: (transfer full): the line, or "" if nothing was imported */
char *guest_import_state(CfsClient *cfs, GError **error);

bool guest_import_state_holds(const char *state);

/** guest_import_check: Errors: Q_ERROR_BUSY with IMPORT_HOLD_TEXT, or those of cfsd */
[[nodiscard]] bool guest_import_check(CfsClient *cfs, GError **error);

/** guest_import_awaits_placement: @vmid was replicated in a Quorate cluster, and is imported but
 *  not confirmed. Any node may have its newest disks. @awaits: (out) */
bool guest_import_awaits_placement(CfsClient *cfs, uint32_t vmid, bool *awaits, GError **error);

/** guest_import_moved_disks: while the import of an archive is not confirmed: which disks in the
 *  file of @vmid were moved after the archive was written, by their old volumes on this node.
 *  Returns: (transfer full): a message; "": none */
char *guest_import_moved_disks(CfsClient *cfs, uint32_t vmid, GError **error);
