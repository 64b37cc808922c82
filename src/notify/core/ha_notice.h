#pragma once
#include "notify/core/event.h"

/*
 * A notice is the file that the CRM writes in the same update as a decision that fences a node or
 * recovers a VM. It holds only the facts, so that the update stays small:
 *
 *   time-ms    Unix time
 *   master     the CRM's node
 *   nodes      {name: HA state}
 *   fences     [{node, done, vms: [VMID]}]
 *   recovered  [{vmid, from, to, lost}]; lost: seconds of writes, if it runs from a replica
 */
#define NOTIFY_NOTICE_DIR "ha"
#define NOTIFY_NOTICE_PREFIX "notify-"

/**
 * notify_notice_events:
 * @name: of the file, which is unique and gives the events their IDs
 *
 * Returns: (transfer full) (element-type NotifyEvent): empty if @text is no notice
 */
GPtrArray *notify_notice_events(const char *name, const char *text);

bool notify_event_is_completed_fence(const NotifyEvent *event);
