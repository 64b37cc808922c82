#pragma once
#include "guest/core/config.h"
#include "guest/power/lifecycle.h"

/**
 * guest_plug:
 * @keys: %NULL-terminated: those that the user has just changed. Any other pending change is
 * applied only if it touches no device.
 *
 * Gives a running guest what waits for it in [PENDING], as far as QEMU, the guest and the key
 * `hotplug` allow; the rest goes on waiting. The caller has the guest's file lock.
 *
 * Returns: false with "hotplug problem - …" blamed on each key that should have worked and did not:
 *   it waits for the next start; or why the configuration could not be written.
 */
bool guest_plug(const GuestCall *call, const char *const *keys, GError **error);

/** guest_plug_complete: the same for the drive @key, whose change was interrupted. A change that
 *  QEMU or the guest refuses stays pending, and is no error. */
bool guest_plug_complete(const GuestCall *call, const char *key, GError **error);

/** guest_change_medium: takes the medium out of CD drive @key of a running guest, calls @between,
 * and puts in what the configuration says; also if @between fails. */
bool guest_change_medium(const GuestCall *call, const char *key,
                         bool (*between)(gpointer data, GError **error), gpointer data,
                         GError **error);
