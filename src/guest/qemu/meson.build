# The lowest layer with I/O declares what all of them share.
guest_deps = [base_dep, sys_dep, cfs_dep, ha_core_dep, guest_core_dep, needs_dep, storage_core_dep, storage_dep, task_dep,
  netd_client_dep, firewall_dep, sdn_dep, notify_dep, replication_core_dep, cluster_pki_dep]
guest_layers = []

guest_layers += static_library('guest-qemu',
  'bitmap.c', 'changes.c', 'filter.c', 'frozen.c', 'gate.c', 'gate_boost.c', 'gate_end.c', 'gate_exit.c',
  'gate_notes.c', 'graph_permit.c', 'kill_mark.c', 'launch.c', 'migration.c', 'mirror.c', 'nfs_writes.c', 'poweroff.c',
  'process.c', 'process_setup.c', 'qmp.c', 'qmp_fence.c', 'sockets.c', 'unkillable.c', 'volume_file.c', 'writes.c',
  dependencies: guest_deps)
