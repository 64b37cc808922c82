#pragma once
#include "base/json.h"

/*
 * Figures over time, as round-robin archives (RRDtool): a file for each node, guest and storage of
 * the cluster below /var/lib/quorate/rrd, with a value a minute for a day, each half hour for a
 * month, each six hours for a year, a week for ten years. Files are written every half hour; what
 * has come since waits in memory below /run/quorate/stats and counts when somebody reads.
 */
enum { STATS_ARCHIVE_STEP_S = 60, STATS_ARCHIVE_WRITE_S = 30 * 60 };

/** stats_archive_note: @text: lines of all things, as /etc/pve/.rrd has them; those that
 *  are fresh are kept. @vms: (nullable): as for stats_archive_prune() */
bool stats_archive_note(const char *text, JsonObject *vms, int64_t now_s, GError **error);

/** stats_archive_prune: deletes the statistics of each VM whose ID is not a member of @vms. In the
 *  thread that notes and writes. */
bool stats_archive_prune(JsonObject *vms, GError **error);

/** stats_archive_bind: if the statistics were recorded in a cluster other than @cluster_id, deletes
 *  all except those of this host, @node. In the thread that notes and writes. */
bool stats_archive_bind(const char *cluster_id, const char *node, GError **error);

/** stats_archive_write: puts what waits into the files. A file that cannot be written is said in
 * the log and left out. Not from two threads at once. */
bool stats_archive_write(GError **error);

/**
 * stats_archive_read:
 * @key: "pve-node-9.0/NODE", "pve-vm-9.0/VMID", "pve-storage-9.0/NODE/STORAGE"
 * @timeframe: "hour", "day", "week", "month", "year", "decade"
 * @function: "AVERAGE" or "MAX"
 *
 * Returns: (transfer full): rows by time; a row without samples has only its time
 */
JsonArray *stats_archive_read(const char *key, const char *timeframe, const char *function,
                              int64_t now_s, GError **error);
