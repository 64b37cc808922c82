#pragma once
#include "monitor/facts.h"
#include "notify/core/conditions.h"
#include "storage/files/image.h"

/* The checks behind the notification conditions. Each adds what is wrong now to @findings, under
 * keys that start with the prefix named here. One that returns false could not tell. */

/* "ha/": resources in state error, and recoveries that wait */
[[nodiscard]] bool monitor_check_ha(const MonitorCluster *cluster, NotifyFindings *findings);
/* "redundancy": also publishes MONITOR_TOLERANCE_KEY */
[[nodiscard]] bool monitor_check_redundancy(const MonitorCluster *cluster,
                                            NotifyFindings *findings);

[[nodiscard]] bool monitor_check_storages(const MonitorCluster *cluster,
                                          NotifyFindings *findings); /* "storage/" */
[[nodiscard]] bool monitor_check_links(const MonitorCluster *cluster,
                                       NotifyFindings *findings); /* "link/" */
[[nodiscard]] bool monitor_check_replicas(const MonitorCluster *cluster,
                                          NotifyFindings *findings); /* "replica/" */
/* "node/": nodes that are down, and node conditions */
[[nodiscard]] bool monitor_check_nodes(const MonitorCluster *cluster, NotifyFindings *findings);

#define MONITOR_REMEDY_FIELD "remedy" /* of a disk fault */
#define MONITOR_CORRUPT_DISK_FIELD "corrupt-disk"
#define MONITOR_CORRUPT_DISK_REMEDY                                                                \
    "Stop the VM. If that disk is replicated, start the VM again: HA then uses the replica, and "  \
    "without HA the error says how to. Otherwise restore a backup, or repair the image with "      \
    "'qemu-img check -r all'; " STORAGE_REPAIR_RISK "."
/* "paused/": VMs that a fault has paused, and disk faults */
[[nodiscard]] bool monitor_check_paused(const MonitorCluster *cluster, NotifyFindings *findings);
/* "locked/": VMs that a failed task has left locked */
[[nodiscard]] bool monitor_check_locks(const MonitorCluster *cluster, NotifyFindings *findings);
/* "unfinished/": what interrupted operations have left; only for the doctor */
[[nodiscard]] bool monitor_check_operations(const MonitorCluster *cluster,
                                            NotifyFindings *findings);
/* "backup/": VMs without a successful backup since their job was due */
[[nodiscard]] bool monitor_check_backups(const MonitorCluster *cluster, NotifyFindings *findings);
#define MONITOR_CUSTOM_CERTIFICATE "pveproxy-ssl.pem" /* the cluster's CA cannot renew it */
#define MONITOR_CUSTOM_CERTIFICATE_REMEDY                                                          \
    "Get a new certificate from its issuer, and install it on that node with: pvenode cert set "   \
    "CERTIFICATE KEY --force 1"

/* "certificate/" */
[[nodiscard]] bool monitor_check_certificates(const MonitorCluster *cluster,
                                              NotifyFindings *findings);
