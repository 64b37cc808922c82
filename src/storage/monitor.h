#pragma once
#include "storage/config/state.h"

/*
 * Watches every storage of this node: a probe every few seconds, each in a process of its own and
 * with a time limit (core/health.h). What is thought of each is told to the cluster as this node's
 * status key "storage":
 *
 *     {"nas":{"state":"ok","since":1700000000,"at":1700000100,"total":…,"used":…,"avail":…,"error":"…"}}
 *
 * and read from there by everybody else: commands, the web page, the HA manager. Nobody asks a
 * storage for its state.
 *
 * "medium" is the verdict on a file storage's medium, unless that is the expected one
 * (core/media.h). "apart" lists the nodes on which a shared storage is another medium than here.
 * The monitor also records a medium that a probe has marked.
 *
 * With "read-only":true a storage can be read. Such a one is "lost" only if it holds disks of VMs.
 */
typedef struct StorageMonitor StorageMonitor;

/** storage_monitor_new: needs a main loop. @helper: program and word whose process calls
 *  storage_probe_main(); its mode is added as an argument. NULL-terminated, borrowed. */
StorageMonitor *storage_monitor_new(const char *program, const char *const *helper);
void storage_monitor_free(StorageMonitor *monitor);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(StorageMonitor, storage_monitor_free)
