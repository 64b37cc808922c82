#pragma once
#include "guest/core/config.h"

/*
 * Permissions are checked on values, but QEMU is started from what the parser reads out of the
 * file. These functions refuse any value for which the two would differ.
 */

/**
 * guest_config_checked_text:
 * @error: Q_ERROR_INVALID, naming the first key that would be read back differently
 *
 * Like guest_config_text(), but parses the result and compares every section with @config. Lines
 * that the parser does not understand are written back verbatim and never cause a refusal.
 *
 * Returns: (transfer full) (nullable): the text to commit
 */
char *guest_config_checked_text(const GuestConfig *config, GError **error);

/**
 * guest_value_round_trips:
 * @error: Q_ERROR_INVALID; the message does not name @key
 *
 * The same check for a single value, so that a request is refused before it allocates anything.
 */
bool guest_value_round_trips(const char *key, const char *value, GError **error);
