storage_layers += static_library('storage-restic',
  'backend_dir.c', 'backend_http.c', 'backups.c', 'blobs.c', 'catalog.c', 'command.c', 'completeness.c', 'damage.c',
  'file_cache.c', 'http.c', 'in_use.c', 'index_load.c', 'inventory.c', 'kept.c', 'plugin.c', 'rehearsals.c', 'repository.c',
  'shared_lock.c', 'state.c', 'store.c',
  dependencies: storage_deps)
