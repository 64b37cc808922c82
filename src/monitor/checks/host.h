#pragma once
#include "cfs/client/client.h"

/* Findings about a node's operating system: a next kernel without ZFS, a faulty ZFS, bridge ports
 * that have vanished, and VMs that run as root. Each node publishes its own. */

/* Zeroed at first. The check of the kernel runs programs, so most rounds repeat its result. */
typedef struct {
    JsonArray *kernel, *sending;
    int64_t expires_ms;
} HostCache;

void host_findings_publish(CfsClient *cfs, HostCache *cache);
void confinement_publish(CfsClient *cfs);

/** host_send_warning: (transfer full) (nullable): what @node has published, up to a minute ago,
 *  against sending the volumes of @storage */
char *host_send_warning(CfsClient *cfs, const char *node, const char *storage);

/** host_check_reboot: Errors: Q_ERROR_CONFLICT if this node would boot without its pools */
[[nodiscard]] bool host_check_reboot(CfsClient *cfs, GError **error);
