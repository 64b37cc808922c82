#pragma once
#include "cfs/client/client.h"
#include "sys/paths.h"

/* What the lower layers know of a cluster shutdown (ops/shutdown). */

#define SHUTDOWN_REQUEST_FILE Q_RUN_DIR "/cluster-shutdown.request" /* this node is going down */
#define SHUTDOWN_OFF_FILE Q_RUN_DIR "/cluster-shutdown.off"         /* only the power-off is left */
#define SHUTDOWN_VMS_FILE Q_STATE_DIR "/cluster-shutdown.json"      /* the VMs to start again */
#define SHUTDOWN_STARTING_FILE Q_RUN_DIR "/cluster-shutdown.starting" /* they are being started */

#define SHUTDOWN_REPORT_KEY "cluster-shutdown" /* a status key: the progress of a node */

/** guest_check_no_cluster_shutdown: @action: "start". Errors: Q_ERROR_BUSY */
[[nodiscard]] bool guest_check_no_cluster_shutdown(const char *action, uint32_t vmid,
                                                   GError **error);

/** guest_cluster_shutdown_has_list: SHUTDOWN_VMS_FILE is of this cluster, readable or not. */
bool guest_cluster_shutdown_has_list(void);

/** guest_cluster_shutdown_is_pending: this node is going down, or has VMs to start after that. */
bool guest_cluster_shutdown_is_pending(void);

/**
 * guest_startup_hold:
 * @vmids: (element-type uint32_t): the VMs whose turn in the start order has not come
 *
 * HA knows only the order of its own VMs, so the startup task holds their starts on this node back.
 * The hold expires after half a minute unless it is renewed, so it ends with that task.
 */
bool guest_startup_hold(const GArray *vmids, GError **error);

/**
 * guest_startup_is_held:
 * @asked_ms: (inout): kept by the caller between calls; 0 at first
 *
 * On a node that has booted with a list of VMs, all VMs are held until the task's first hold, for
 * half a minute at most.
 */
bool guest_startup_is_held(uint32_t vmid, int64_t *asked_ms);
