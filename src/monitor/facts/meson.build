# The lowest layer with I/O declares what all of them share.
monitor_deps = [history_dep, validate_dep, notify_dep, view_dep, ha_dep, replication_dep, storage_dep, backup_core_dep, cluster_conf_dep, cluster_pki_dep,
  cluster_heartbeat_dep, shutdown_core_dep, update_core_dep, rotation_core_dep, monitor_core_dep, host_dep]
monitor_layers = []

monitor_layers += static_library('monitor-facts',
  'domains.c', 'facts.c', 'full_size.c', 'survey.c', 'vm_evidence.c',
  dependencies: monitor_deps)
