# The lowest layer with I/O declares what all of them share.
libnfs_dep = dependency('libnfs')
storage_deps = [base_dep, sys_dep, host_dep, cfs_dep, storage_core_dep, guest_core_dep, operation_core_dep, libnfs_dep, restic_core_dep, task_dep]
storage_layers = []

storage_layers += static_library('storage-config',
  'backup_cluster.c', 'lock.c', 'remembered.c', 'reports.c', 'set.c', 'state.c',
  dependencies: storage_deps)
