monitor_deps = [history_dep, validate_dep, notify_dep, view_dep, ha_dep, replication_dep, storage_dep, backup_core_dep, cluster_conf_dep, cluster_pki_dep,
  cluster_heartbeat_dep, shutdown_core_dep, update_core_dep, rotation_core_dep, monitor_core_dep]
monitor_deps += [host_dep]
monitor = static_library('monitor',
  'checks_backup.c',
  'planned_work.c',
  'doctor_shutdown.c',
  'checks.c', 'checks_ha.c', 'checks_lock.c', 'checks_node.c', 'doctor.c', 'exposition.c', 'facts.c', 'full_size.c', 'host_conditions.c', 'metrics.c', 'observer.c', 'samples.c',
  'upgrade_checks.c',
  'doctor_confinement.c',
  'doctor_domains.c', 'domains.c',
  'doctor_encryption.c',
  'doctor_files.c',
  'doctor_host.c',
  'doctor_keys.c',
  'doctor_links.c',
  'doctor_media.c',
  'doctor_network.c',
  'doctor_ports.c',
  'doctor_records.c',
  'doctor_restic.c',
  'doctor_waits.c',
  dependencies: monitor_deps)
monitor_dep = declare_dependency(link_with: monitor, dependencies: monitor_deps)
