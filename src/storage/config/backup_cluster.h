#pragma once
#include "cfs/client/client.h"

/** storage_backup_cluster: (transfer full): the ID that this cluster's backups record. Two clusters
 *  can have the same name. @cfs: (nullable) */
char *storage_backup_cluster(CfsClient *cfs, GError **error);
