#pragma once
#include "storage/storage.h"

/** iscsi_volume_wwids: asks the target unless the name of @volid contains a WWID.
 *  Returns: (transfer full) (element-type utf8): in udev's notation; empty if it is not a LUN */
GPtrArray *iscsi_volume_wwids(StorageSet *set, const char *volid, GError **error);
