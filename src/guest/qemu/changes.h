#pragma once
#include "guest/qemu/process.h"
#include "guest/qemu/qmp.h"

/*
 * QEMU's dirty bitmaps ("r-…" of replication, "b-…" of backups) across the end of its process.
 *
 * What is kept says: the image with this mark differs from what record NAME began with in these
 * blocks alone. That stays true whatever happens, as every write gives the image another mark:
 * after a crash, a rollback or anybody's tool nothing is found. Devices have no mark, so nothing is
 * kept of them, except the backups' bitmaps of a zvol (zvol_mark.h). None of these calls fails:
 * what is missing costs a comparison.
 */

#define GUEST_CHANGES_BITMAP "changes" /* in the file that guest_changes_find() names */

enum { GUEST_CHANGES_BLOCK_BYTES = 64 * 1024 };

/** guest_changes_mark: (transfer full): of the file at @path as it is now; NULL: it is no file, or
 *  does not answer */
char *guest_changes_mark(const char *path);

/** guest_changes_durable_mark: likewise, but a power cut cannot leave it on other content, and a
 *  zvol of VM @vmid may have one. */
char *guest_changes_durable_mark(uint32_t vmid, const char *path);

/** guest_changes_want: from now on records are kept when the guest ends on this node. */
void guest_changes_want(uint32_t vmid);
bool guest_changes_are_wanted(uint32_t vmid); /* cheap */
GArray *guest_changes_guests(void);           /* (transfer full) (element-type uint32_t) */

/** guest_changes_keep: stops the processors of @process, whose monitor @qmp is, and keeps its
 *  records; `quit` has to follow. @stop_ms: for its disks to be written out */
void guest_changes_keep(Qmp *qmp, uint32_t vmid, const GuestProcess *process, int stop_ms);

/** guest_changes_go_on: before a new QEMU runs: it records on from what is kept, which is used up.
 */
void guest_changes_go_on(Qmp *qmp, uint32_t vmid);

/** guest_changes_begin: record @name begins with the image at @path, if that still has @mark. */
void guest_changes_begin(uint32_t vmid, const char *name, const char *path, const char *mark);

/** guest_changes_find: @file: (out) (transfer full): a qcow2 image with the record as its bitmap;
 *  NULL: nothing has changed. @bytes: (out) (optional): how much has, for people.
 *  Returns: false if nothing is known */
bool guest_changes_find(uint32_t vmid, const char *name, const char *mark, char **file,
                        uint64_t *bytes);

/** guest_changes_forget: records whose name begins with @prefix, except @keep (nullable).
 *  @prefix NULL: all of replication, which wants none any more */
void guest_changes_forget(uint32_t vmid, const char *prefix, const char *keep);

/** guest_changes_move: an image has the mark @to in place of @from, and the same content. */
void guest_changes_move(uint32_t vmid, const char *from, const char *to);
