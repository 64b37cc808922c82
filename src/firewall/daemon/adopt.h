#pragma once
#include "cfs/client/client.h"
#include "firewall/core/inputs.h"

/**
 * fw_adopt:
 * @filter: must make the kernel filter the NIC's new firewall bridge
 *
 * Moves the tap of a running VM behind a firewall bridge, without interrupting its traffic. This is
 * for VMs that an older version started, and for `firewall=1` written into a file by hand. Does
 * nothing unless the configuration on this node has firewall=1 for the NIC.
 *
 * Errors: Q_ERROR_BUSY: a task is working on the VM
 */
bool fw_adopt(CfsClient *cfs, const FwNicConfig *nic, bool (*filter)(gpointer data, GError **error),
              gpointer data, GError **error);
