monitor_layers += static_library('monitor-checks-vms',
  'vms/backups.c', 'vms/confinement.c', 'vms/disk_faults.c', 'vms/diverged.c', 'vms/ha.c', 'vms/locks.c', 'vms/recovery.c',
  'vms/replication.c', 'vms/restic.c', 'vms/vms.c',
  dependencies: monitor_deps)
monitor_layers += static_library('monitor-checks-cluster',
  'cluster/certificates.c', 'cluster/corosync_file.c', 'cluster/encryption.c', 'cluster/fencing.c', 'cluster/files.c', 'cluster/host.c',
  'cluster/host_conditions.c', 'cluster/keys.c', 'cluster/links.c', 'cluster/membership.c', 'cluster/network.c', 'cluster/nodes.c',
  'cluster/notifications.c', 'cluster/planned_work.c', 'cluster/records.c', 'cluster/reports.c', 'cluster/storage_links.c',
  'cluster/storages.c', 'cluster/upgrade_checks.c', 'cluster/upgrade_writers.c', 'table.c',
  dependencies: monitor_deps)
