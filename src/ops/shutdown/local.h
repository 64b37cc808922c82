#pragma once
#include "ops/shutdown/cluster.h"
#include "sys/file.h"

/* This node's own state in a cluster shutdown. */

#define SHUTDOWN_REPORT_FILE Q_RUN_DIR "/cluster-shutdown.report" /* for a restarted task */

JsonObject *shutdown_file_read(const char *path); /* (transfer full) (nullable) */

/** shutdown_request_accept: makes this node go down, or brings its deadline forward. The stored
 *  request also has "deadline-ms", on CLOCK_BOOTTIME. */
bool shutdown_request_accept(JsonObject *request, GError **error);
bool shutdown_is_requested(void);

/** shutdown_check_not_requested: for the loops of tasks that a shutdown waits for.
 *  Errors: Q_ERROR_BUSY */
bool shutdown_check_not_requested(GError **error);

/** shutdown_task_lock: held by this node's task. Errors: Q_ERROR_BUSY */
QFileLock *shutdown_task_lock(int wait_ms, GError **error);

/* This node's report. A task has one, which collects all that its threads pass to g_print(). */
typedef struct {
    JsonObject *json;
    GPtrArray *vms;
    guint stored_vms;
    GThreadPool *writer; /* the system disk may hang */
} ShutdownReport;

/** shutdown_report_open: continues the report of this boot. Without one, it has no phase, and the
 *  VMs of SHUTDOWN_VMS_FILE are waiting. "list-id" is then the boot that stopped them. */
void shutdown_report_open(ShutdownReport *report);
void shutdown_report_close(ShutdownReport *report); /* waits for the disk */

void shutdown_report_set_phase(ShutdownReport *report, const char *phase);

/** shutdown_report_publish: also stores it. Failures are logged, and the shutdown continues. */
void shutdown_report_publish(ShutdownReport *report, const ShutdownCluster *cluster);
