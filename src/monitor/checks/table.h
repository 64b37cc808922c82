#pragma once
#include "monitor/facts/survey.h"

/* A check adds what is wrong now to its survey, with FOUND(). It asks no other node, and needs no
 * quorum. If it cannot tell, it calls survey_unknown(). */
typedef void MonitorCheckFunc(Survey *survey);

typedef struct {
    MonitorCheckFunc *run;
    /* How often the sender of notifications runs it; 0: none of its findings has an alert. Such a
     * survey has no list of VMs. */
    int alert_ms;
    bool is_only_for_alerts;
} MonitorCheck;

extern const MonitorCheck monitor_checks[]; /* ends with an empty row */

MonitorCheckFunc check_backup_ages, check_backup_quality, check_certificates, check_claims,
    check_backup_jobs, check_confinement, check_copies, check_disk_faults, check_domains,
    check_encryption, check_fencing, check_files, check_ha_probes, check_ha_states, check_host,
    check_keys, check_late_jobs, check_links, check_locks, check_media, check_membership,
    check_network, check_nodes, check_notifications, check_operations, check_planned_work,
    check_ports, check_records, check_recovery, check_redundancy, check_replica_ages,
    check_replication, check_reports, check_restic, check_services, check_shutdown,
    check_storage_links, check_storages, check_suspended, check_versions, check_evidence;

/** check_corosync_file: the part of check_files() for corosync.conf. @text: (nullable) */
void check_corosync_file(Survey *survey, const char *text);
