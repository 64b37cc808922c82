#pragma once
#include "cfs/client/client.h"
#include "firewall/core/inputs.h"

/*
 * A copy on this host of the firewall files that protect it: cluster.fw, its host.fw, and those of
 * vnets. After a boot, /etc/pve can lack its last updates until the node has quorum
 * (docs/internals/cfs-protocol.md), and the copy is then used instead. The files of VMs need no
 * copy, because no VM starts without quorum.
 */
typedef struct FwSavedFiles FwSavedFiles;

FwSavedFiles *fw_saved_files_new(CfsClient *cfs); /* reads the copy, if there is one */
void fw_saved_files_free(FwSavedFiles *saved);

/** fw_saved_files_load: as fw_load(), but with the files of the copy if the node has no quorum and
 *  /etc/pve is older than the copy. Returns: (transfer full) */
FwInputs *fw_saved_files_load(FwSavedFiles *saved, GError **error);

/** fw_saved_files_in_use: whether the last load that succeeded used the copy. Its inputs must then
 *  be loaded again after any change, and must not be written to /etc/pve. */
bool fw_saved_files_in_use(const FwSavedFiles *saved);

/** fw_saved_files_update: call it before @inputs are put into force. If their files have changed,
 *  it waits until the copy is on disk. A failure is logged, and the next call retries. */
void fw_saved_files_update(FwSavedFiles *saved, const FwInputs *inputs);
