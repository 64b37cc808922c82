replication_layers += static_library('replication-source',
  'capture.c', 'firmware_copy.c', 'live.c', 'run.c', 'run_position.c', 'run_remove.c', 'run_repair.c',
  'run_snapshots.c', 'run_streams.c', 'run_twins.c', 'target_watch.c',
  dependencies: replication_deps)
