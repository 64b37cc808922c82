#pragma once
#include "base/error.h"

/**
 * pam_check:
 * @name: an account of this machine
 * @client: (nullable): address of who asks, for PAM's records
 *
 * Asks PAM (service proxmox-ve-auth, else login), which may wait; at once, without PAM's own delay.
 *
 * Returns: false with Q_ERROR_UNAUTHENTICATED and PAM's reason, for the log only
 */
[[nodiscard]] bool pam_check(const char *name, const char *password, const char *client,
                             GError **error);

/**
 * pam_still_lets:
 * @since_s: when the account was last let in, which a ticket says
 *
 * Whether it would not be shown out now: it is there, neither locked nor expired, and has still the
 * password of then. Of the last change the system knows the day alone: on that day, any later
 * change of the host's passwords counts.
 *
 * Returns: false with Q_ERROR_UNAUTHENTICATED and the reason, for the log only
 */
bool pam_still_lets(const char *name, int64_t since_s, GError **error);
