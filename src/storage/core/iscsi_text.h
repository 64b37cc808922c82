#pragma once
#include "base/error.h"

/* The formats of iSCSI's tools and of SCSI. All results are (transfer full). */

/** iscsi_text_wwids: (element-type utf8): the WWIDs in VPD page 0x83, in udev's notation, the
 *  preferred one first */
GPtrArray *iscsi_text_wwids(const unsigned char *page, size_t length);

/** iscsi_text_volume_wwid: (nullable): the WWID in the volume name "0.0.1.scsi-36…" */
char *iscsi_text_volume_wwid(const char *name);

/** iscsi_text_portals: (element-type utf8): "ADDRESS:PORT,GROUP" for each portal of @target in the
 *  output of iscsi-ls. Link-local addresses, which need an interface, are left out. */
GPtrArray *iscsi_text_portals(const char *listing, const char *target);

/** iscsi_text_set_chap: @record, a node record of open-iscsi, with this login */
char *iscsi_text_set_chap(const char *record, const char *user, const char *password);
