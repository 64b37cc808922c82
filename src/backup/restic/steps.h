#pragma once
#include "backup/helper_priv.h"
#include "backup/restic/writer.h"

/*
 * The helper's steps for a storage of the type restic. Their requests have "series", the VM's first
 * repository, and "worker", the process that holds the repository's lock from step to step. The
 * worker adds each result to the next request.
 */

bool restic_steps_apply(const Helper *helper);

/** restic_step_prepare: does all that may have to wait, before the VM is captured: creates the
 *  repository, locks it within "lockwait" minutes, and fetches the parent's trees.
 *  Result: "repository", "time", and the volume ID as "path". Of a parent: its tree "parent",
 *  "parent-time", its disks' "parent-sizes", and the time when it was last "compared". "files" if
 *  they are as the parent left them (inventory.h); "heals" if earlier backups lack data */
bool restic_step_prepare(Helper *helper, GError **error);

/* The step "write" passes the disks to the writer between these calls. */
typedef struct ResticUpload ResticUpload;

ResticUpload *restic_upload_begin(Helper *helper, GError **error);
ResticWriter *restic_upload_writer(const ResticUpload *upload);       /* borrowed */
const ResticParent *restic_upload_parent(const ResticUpload *upload); /* borrowed, or NULL */

/** restic_upload_finish: Result: "tree", "lock", "based-on", "expected-files", "size", "total",
 * "data" */
bool restic_upload_finish(ResticUpload *upload, GError **error) Q_MUST_CHECK;
void restic_upload_free(ResticUpload *upload);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ResticUpload, restic_upload_free)

/** restic_step_commit: writes the snapshot with "notes" and "protected" if the lock has held, the
 *  parent is still there (B5), and the server lists all that the backup needs. Records
 * "incremental" and "missed" (B4). Then applies the retention "prune". */
bool restic_step_commit(Helper *helper, GError **error) Q_MUST_CHECK;

/** restic_step_finish: after a failure: removes the worker's locks and the temporary files. */
bool restic_step_finish(Helper *helper, GError **error);
