#pragma once
#include "base/format_version.h"
#include "cfs/client/client.h"

/*
 * The committed cluster version (base/format_version.h). Code that wants to use an option, stored
 * format or message that an older release would ignore or misread asks here, and never tests the
 * release of another node. The version does not fall, so "yes" stays true, also without quorum.
 */

/** cluster_version_read: waits a moment if the version is about to rise. Returns: (transfer full)
 */
ClusterVersion *cluster_version_read(CfsClient *cfs, GError **error);

/** cluster_version_at_least: false also if quorate-cfsd cannot be asked */
bool cluster_version_at_least(CfsClient *cfs, int version);

/** cluster_version_require: @what: for the message, e.g. "the option 'reboot_wait'".
 *  @error: Q_ERROR_UNSUPPORTED with the names of the older nodes */
[[nodiscard]] bool cluster_version_require(CfsClient *cfs, int version, const char *what,
                                           GError **error);

/** cluster_version_check_peer: @error: Q_ERROR_UNSUPPORTED with the steps to upgrade @node, if it
 * is online with a release that is too old to work with this one */
[[nodiscard]] bool cluster_version_check_peer(CfsClient *cfs, const char *node, GError **error);
