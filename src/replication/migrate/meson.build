replication_layers += static_library('replication-migrate',
  'left.c', 'move.c', 'move_mirror.c',
  dependencies: replication_deps)
