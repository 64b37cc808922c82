#pragma once
#include "storage/storage.h"

/*
 * D4: every function of this directory that deletes, renames or overwrites a volume calls
 * deletion_gate_pass() itself, so no caller can skip it. No option overrides it.
 */

typedef enum : unsigned char {
    DELETION_FREE,
    DELETION_ROLLBACK,
    DELETION_OVERWRITE,
    DELETION_RENAME,  /* a reader loses nothing, and is ignored */
    DELETION_REPLICA, /* a step of replication, which has the image open and checks its locks */
} Deletion;

/**
 * deletion_gate_pass:
 * @cfs: (nullable): without it, the gate connects by itself if @set was read from /etc/pve
 *
 * Refuses while a VM has claimed the disk image @volid, whatever its configuration says, or while a
 * process has it open. It waits a few seconds for such a process. Other content, such as ISO
 * images, always passes. A suspended VM that has claimed @volid can never resume afterwards (S57).
 *
 * Errors: Q_ERROR_BUSY names the VM or the process
 */
[[nodiscard]] bool deletion_gate_pass(StorageSet *set, CfsClient *cfs, const char *volid,
                                      Deletion deletion, GError **error);

/* The two parts of that check, which change nothing. For refusing an operation before it begins. */

/** deletion_gate_check_claims: @except: a VM that will have released @volid by then, or 0 */
[[nodiscard]] bool deletion_gate_check_claims(StorageSet *set, CfsClient *cfs, const char *volid,
                                              uint32_t except, GError **error);

/** deletion_gate_check_processes: passes a volume whose storage is known to be offline. */
[[nodiscard]] bool deletion_gate_check_processes(StorageSet *set, const char *volid,
                                                 GError **error);
