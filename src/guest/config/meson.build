guest_layers += static_library('guest-config',
  'branches.c', 'call.c', 'cluster_shutdown.c', 'down.c', 'file.c', 'history.c', 'host.c', 'import_hold.c', 'lost.c', 'record.c',
  'sync.c', 'unlisted.c', 'volume_claims.c',
  dependencies: guest_deps)
