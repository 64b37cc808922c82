#include "monitor/checks/table.h"

/* clang-format off */
const MonitorCheck monitor_checks[] = {
    { check_membership },
    { check_nodes, 5000 },
    { check_links, 2000 },
    { check_ports },
    { check_host, 5000 },
    { check_network },
    { check_fencing },
    { check_services },
    { check_late_jobs, 10000 },
    { check_versions },
    { check_planned_work },
    { check_shutdown },

    { check_storages, 2000 },
    { check_media },
    { check_storage_links },
    { check_claims },
    { check_reports }, /* after the links and the storages */

    { check_ha_states, 1000 },
    { check_ha_probes },
    { check_suspended },
    { check_disk_faults, 5000 },
    { check_locks, 10000 },
    { check_operations },
    { check_recovery },
    { check_redundancy, 10000, .is_only_for_alerts = true },
    { check_domains },

    { check_replication },
    { check_replica_ages, 2000 },
    { check_copies },
    { check_backup_ages, 10000 },
    { check_backup_quality },
    { check_backup_jobs },
    { check_restic },
    { check_notifications },

    { check_files },
    { check_records },
    { check_certificates, 10000 },
    { check_keys },
    { check_encryption },
    { check_confinement },

    { check_evidence }, /* last: it adds what no other finding explains */
    {},
};
/* clang-format on */
