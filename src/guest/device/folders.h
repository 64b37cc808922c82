#pragma once
#include "guest/core/qemu_args.h"

/** guest_folders_start: a virtiofsd for each folder of @command, in the caller's cgroup, which is
 *  the guest's gate. Each ends when QEMU does; what it says goes to run_dir/VMID.virtiofsN.log.
 *  Errors: Q_ERROR_UNSUPPORTED: there is none, or it cannot do what is asked for */
bool guest_folders_start(uint32_t vmid, const GuestCommand *command, GError **error);

bool guest_folders_have_server(void); /* virtiofsd is installed */
