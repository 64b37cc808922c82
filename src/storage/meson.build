storage_layers += static_library('storage',
  'activation.c', 'backup.c', 'disk_pool.c', 'durability.c', 'identity.c', 'medium.c', 'monitor.c', 'partial.c', 'probe.c',
  'storage.c', 'upload.c', 'volume_handle.c',
  dependencies: storage_deps)
