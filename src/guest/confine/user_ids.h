#pragma once
#include <sys/types.h>
#include "base/error.h"

/* The user IDs of confined processes, above the ranges that Debian and systemd assign. The group ID
 * is the same number. */

constexpr uid_t CONFINEMENT_QEMU_IDS = 1900000000; /* plus the VMID; by itself, shared memory */
constexpr uid_t CONFINEMENT_TPM_IDS = 3000000000;  /* plus the VMID */

/**
 * confinement_choose_id: an ID that no user or group of the host has
 * @first: one of the constants above
 * @id: (out): @first plus @vmid; if that is taken, the VM's spare ID
 *
 * A user with the process's ID could control it, and the process would own that user's files.
 *
 * Errors: Q_ERROR_CONFLICT if both IDs are taken
 */
[[nodiscard]] bool confinement_choose_id(uid_t first, uint32_t vmid, uid_t *id, GError **error);
