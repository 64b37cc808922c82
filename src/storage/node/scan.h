#pragma once
#include "base/error.h"

/* What servers and this node offer to somebody who is about to add a storage. Lists of text, some
 * in pairs. (transfer full) (element-type utf8) */

/** storage_nfs_exports: folder, clients ("*": everybody), folder, clients, … */
GPtrArray *storage_nfs_exports(const char *server, GError **error);
/** storage_cifs_shares: share, description, … @user, @password, @domain: (nullable) */
GPtrArray *storage_cifs_shares(const char *server, const char *user, const char *password,
                               const char *domain, GError **error);
/** storage_iscsi_targets: target, portal, target, portal, … */
GPtrArray *storage_iscsi_targets(const char *portal, GError **error);
GPtrArray *storage_volume_groups(GError **error);
GPtrArray *storage_thin_pools(const char *group, GError **error);
GPtrArray *storage_zfs_pools(GError **error);
