#pragma once
#include "base/error.h"
#include "ha/core/lrm/suspended.h"
#include "sys/paths.h"

/*
 * VMs that this node has suspended because it lost its HA lease (safety.md S53), as every process
 * but the LRM sees them: by the LRM's note. Hibernation is guest/power/suspend.c.
 */
#define GUEST_FROZEN_NOTE Q_RUN_DIR "/suspended"

HaSuspensionNote *guest_frozen_note(void); /* (transfer full): empty if there is none */
bool guest_frozen_save(const HaSuspensionNote *note, GError **error) Q_MUST_CHECK;

/* (nullable): the entry of @vmid, borrowed from @note */
const HaSuspended *guest_frozen_find(const HaSuspensionNote *note, uint32_t vmid);
bool guest_is_frozen(uint32_t vmid);

/** guest_frozen_text: (transfer full) (nullable): "suspended since …: it resumes when …" */
char *guest_frozen_text(uint32_t vmid);

/** guest_check_not_frozen: S58. Errors: Q_ERROR_BUSY, with what happens to the VM next */
[[nodiscard]] bool guest_check_not_frozen(uint32_t vmid, GError **error);

/** guest_check_frozen_killable: Errors: Q_ERROR_BUSY: killing it would reset this host (S58) */
[[nodiscard]] bool guest_check_frozen_killable(uint32_t vmid, GError **error);
