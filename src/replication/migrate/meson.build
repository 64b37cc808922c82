replication_layers += static_library('replication-migrate',
  'follow.c', 'left.c', 'move.c',
  dependencies: replication_deps)
