#pragma once
#include "storage/config/set.h"

/** iscsi_volume_wwids: asks the target unless the name of @volid contains a WWID.
 *  Returns: (transfer full) (element-type utf8): in udev's notation; empty if it is not a LUN */
GPtrArray *iscsi_volume_wwids(StorageSet *set, const char *volid, GError **error);

/** iscsi_volume_is_direct: whether @volid is a LUN for which QEMU is the initiator */
bool iscsi_volume_is_direct(StorageSet *set, const char *volid);

/** iscsi_volume_current_wwids: as iscsi_volume_wwids(), but it always asks the target which disk
 *  has the number of @volid. */
GPtrArray *iscsi_volume_current_wwids(StorageSet *set, const char *volid, GError **error);
