#pragma once
#include <stdatomic.h>
#include "backup/helper.h"
#include "storage/files/files.h"

/* Inside the helper process. */
typedef struct {
    JsonObject *request;
    uint32_t vmid;
    JsonObject *result;

    /* A thread reports these to the worker. A change of any of them counts as progress. */
    atomic_uint_fast64_t done_bytes, total_bytes, written_bytes, ticks;
} Helper;

/** helper_log: @level: "info" or "warn" */
void helper_log(const char *level, const char *format, ...) G_GNUC_PRINTF(2, 3);

/** target_open: connects to the file system of the target. @activate: mounts it if needed.
 *  @directory: (out) (optional) (transfer full): where its archives are */
Files *target_open(JsonObject *request, bool activate, char **directory, GError **error);

/* The steps. A "stem" is the path of an archive without ".vma" and what follows. */

/** target_prepare: checks "count-max" and "protected-max", and deletes stale partial archives.
 *  Result: an unused "stem" */
bool target_prepare(Helper *helper, GError **error);

/**
 * write_archive:
 *
 * Writes the file "partial" or the "stream" from "config", "firewall" and "disks", with "threads",
 * "bwlimit" and "ionice". A disk has "key" and "size", and "path" and "format" unless the VM's
 * QEMU serves it. A "size" of 0 is that of the image.
 *
 * Result: "sha256", "size", "total"
 */
bool write_archive(Helper *helper, GError **error);

/** target_commit: writes the "log" of "stem", renames "partial" to "path", adds "notes" and
 *  "protected", and applies the retention "prune". */
bool target_commit(Helper *helper, GError **error) Q_MUST_CHECK;

/** target_finish: deletes "partial" if it is there, and writes the "log" of "stem". */
bool target_finish(Helper *helper, GError **error);
