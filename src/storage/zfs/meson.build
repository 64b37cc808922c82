storage_layers += static_library('storage-zfs',
  'zfspool.c', 'zfspool_changes.c', 'zfspool_command.c', 'zfspool_direct.c', 'zfspool_encrypted.c', 'zfspool_first.c',
  'zfspool_fork.c', 'zfspool_holds.c', 'zfspool_holes.c', 'zfspool_stage.c', 'zvol.c',
  dependencies: storage_deps)
