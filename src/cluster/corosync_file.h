#pragma once
#include "base/error.h"

/* The host's corosync.conf. An administrator can edit it, so a copy tells what the cluster sent. */

/* The first line of a host's corosync.conf that stands in for the cluster's file. */
#define COROSYNC_FALLBACK_MARK "# Fallback: Corosync cannot start with /etc/pve/corosync.conf.\n"

/** corosync_file_install: writes @text, which the cluster has committed, to @path. A local edit is
 *  saved as @path.edited. */
bool corosync_file_install(const char *path, const char *text, GError **error);

/** corosync_file_is_committed: whether @text (nullable) is the last one that was installed */
bool corosync_file_is_committed(const char *text);

/** corosync_file_has_committed_members: whether @text has the nodes and addresses of that one */
bool corosync_file_has_committed_members(const char *text);

#define HOST_IS_REPLACED "Another host has replaced this one, so Corosync stays stopped here"
#define HOST_IS_REPLACED_REMEDY                                                                    \
    "Reinstall this host, or join it again with 'pvecm add --replace 1 --force 1'"

/** corosync_file_check_not_replaced: Q_ERROR_DENIED, with the remedy, if this host has set
 *  Corosync's key aside because another host has taken its place */
[[nodiscard]] bool corosync_file_check_not_replaced(GError **error);
