#pragma once
#include "base/json.h"
#include "cfs/client/client.h"

/* The result of the last rehearsal of each VM ID's backups, in the storage's state (state.h). */

/** restic_rehearsal_record: @volid: of a backup. @upid: (nullable) */
bool restic_rehearsal_record(CfsClient *cfs, const char *volid, bool has_passed, const char *upid,
                             GError **error) Q_MUST_CHECK;

/** restic_rehearsals_describe: adds "rehearsal" to those @rows of the content list of @storage that
 *  have one. */
void restic_rehearsals_describe(const char *storage, JsonArray *rows);
