#pragma once
#include "monitor/findings.h"
#include "notify/core/conditions.h"

/* Findings about a node's operating system: a next kernel without ZFS, a faulty ZFS, and bridge
 * ports that have vanished. Each node publishes its own, and the doctor checks its own node itself.
 */

void doctor_check_host(Doctor *doctor);

/* "host/": the published faults, for notifications */
bool doctor_host_notify(const MonitorCluster *cluster, NotifyFindings *findings);

/* Zeroed at first. The check of the kernel runs programs, so most rounds repeat its result. */
typedef struct {
    JsonArray *kernel, *sending;
    int64_t expires_ms;
} DoctorHostCache;

void doctor_host_publish(CfsClient *cfs, DoctorHostCache *cache);

/** doctor_host_send_warning: (transfer full) (nullable): what @node has published, up to a minute
 *  ago, against sending the volumes of @storage */
char *doctor_host_send_warning(CfsClient *cfs, const char *node, const char *storage);

/** doctor_host_check_reboot: Errors: Q_ERROR_CONFLICT if this node would boot without its pools */
[[nodiscard]] bool doctor_host_check_reboot(CfsClient *cfs, GError **error);
