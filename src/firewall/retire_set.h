#pragma once
#include "cfs/client/client.h"

/**
 * fw_retire_vm_set:
 * @say: gets a line for each rule
 *
 * Disables the rules of other files that use the IP set "+sdn/guest-ipam-VMID" of a VM that is
 * being destroyed. They match nothing from then on, but would apply to the next VM with that ID.
 * Each file changes in an update of its own, so call it again after a failure.
 */
bool fw_retire_vm_set(CfsClient *cfs, uint32_t vmid, void (*say)(const char *line, gpointer data),
                      gpointer data, GError **error);
