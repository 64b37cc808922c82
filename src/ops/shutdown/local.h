#pragma once
#include "ops/shutdown/cluster.h"
#include "sys/file.h"

/* This node's own state in a cluster shutdown. */

#define SHUTDOWN_REPORT_FILE Q_RUN_DIR "/cluster-shutdown.report" /* for a restarted task */

ShutdownRequest *shutdown_request_read(void); /* (transfer full) (nullable) */
ShutdownReport *shutdown_report_read(void);   /* (transfer full) (nullable): of this boot */

/** shutdown_request_accept: makes this node follow @request, if shutdown_replaces() says so. It
 * then also sets the deadline_ms of @request. */
bool shutdown_request_accept(const ShutdownView *view, ShutdownRequest *request, GError **error);
bool shutdown_is_requested(void);

/** shutdown_last_off_s: when a cluster shutdown has powered this node off before this boot.
 *  Returns: 0 if that is not known, as after the startup, or if the node is going down again */
int64_t shutdown_last_off_s(void);

/** shutdown_check_not_requested: for the loops of tasks that a shutdown waits for.
 *  Errors: Q_ERROR_BUSY */
[[nodiscard]] bool shutdown_check_not_requested(GError **error);

/** shutdown_task_lock: held by this node's task. Errors: Q_ERROR_BUSY */
QFileLock *shutdown_task_lock(int wait_ms, GError **error);

/* A task has one. It adds all that the task's threads pass to g_print() to the report's log. */
typedef struct {
    ShutdownReport *report;
    guint stored_vms;
    GThreadPool *writer; /* the system disk may hang */
} ShutdownReporter;

/** shutdown_reporter_open: continues the report of this boot, or else begins one with the VMs of
 *  SHUTDOWN_VMS_FILE. */
void shutdown_reporter_open(ShutdownReporter *reporter);
void shutdown_reporter_close(ShutdownReporter *reporter); /* waits for the disk */

/** shutdown_reporter_publish: also stores it. Failures are logged, and the shutdown continues. */
void shutdown_reporter_publish(ShutdownReporter *reporter, const ShutdownCluster *cluster);
