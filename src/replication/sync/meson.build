replication_layers += static_library('replication-sync',
  'sync_control.c', 'sync_copy.c', 'sync_memory.c', 'sync_mirror.c', 'sync_nbd.c', 'sync_queue.c', 'sync_relay.c',
  'sync_relay_guard.c', 'sync_schedule.c', 'sync_session.c', 'sync_start.c', 'sync_steady.c',
  dependencies: replication_deps)
