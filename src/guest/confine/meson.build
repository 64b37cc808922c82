# The lowest layer with I/O declares what all of them share.
guest_deps = [base_dep, sys_dep, cfs_dep, ha_core_dep, guest_core_dep, needs_dep, storage_core_dep, storage_dep, task_dep,
  netd_client_dep, firewall_dep, sdn_dep, notify_dep, replication_core_dep, cluster_pki_dep]
guest_layers = []

guest_layers += static_library('guest-confine',
  'confinement.c', 'passing.c', 'passing_block.c', 'passing_files.c', 'user_ids.c', 'restriction.c',
  dependencies: guest_deps)
