#pragma once
#include "base/error.h"

/* The entries of a conntrack zone as text, one a line, to take a VM's connections to another node.
 * SCTP and DCCP entries, and those with NAT, are left out. */

/* What has been exported of one zone. */
typedef struct NetdConntrackExport NetdConntrackExport;

NetdConntrackExport *netd_conntrack_export_new(uint16_t zone);
void netd_conntrack_export_free(NetdConntrackExport *export);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(NetdConntrackExport, netd_conntrack_export_free)

/** netd_conntrack_export_changes: Returns: (transfer full): the entries that are new, changed or
 *  gone since the last call */
char *netd_conntrack_export_changes(NetdConntrackExport *export, GError **error);

guint netd_conntrack_export_count(const NetdConntrackExport *export); /* at the last call */

/** netd_conntrack_import: applies all lines of @text that it can.
 *  Errors: the first line that is malformed or that the kernel refuses */
bool netd_conntrack_import(uint16_t zone, const char *text, GError **error);

/** netd_conntrack_flush: @zones: a set of GUINT_TO_POINTER(zone). May be called from any thread. */
bool netd_conntrack_flush(GHashTable *zones, GError **error);

/**
 * netd_conntrack_relax:
 * @zone: 0: none
 * @prefixes: (element-type QCidr)
 *
 * For TCP connections of which this node may have missed packets: all in @zone, and those in the
 * host's zone with an address in @prefixes. The kernel would take their next packets for invalid.
 * It now stops checking their sequence numbers, and forgets handshakes that seem to be stuck.
 */
bool netd_conntrack_relax(uint16_t zone, const GArray *prefixes, GError **error);

/** netd_conntrack_relax_zones: likewise for all of @zones, a set as for netd_conntrack_flush(), in
 *  which 0 is the host's zone. May be called from any thread. */
bool netd_conntrack_relax_zones(GHashTable *zones, GError **error);
