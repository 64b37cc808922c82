#pragma once
#include "cfs/client/client.h"

/**
 * guest_reconcile:
 * @later: (inout): set if a guest was left out because somebody is at work on it: look again soon
 *
 * S43, at daemon start, in a new epoch and each minute, by lrmd (in a helper process or thread:
 * it waits): QEMU without a run record of this node and boot is killed, never adopted; own records
 * of an earlier boot, or with an empty gate and no process, are cleared. Reads only committed
 * state; does nothing without quorum.
 */
bool guest_reconcile(CfsClient *cfs, bool *later, GError **error);
