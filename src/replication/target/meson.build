replication_layers += static_library('replication-target',
  'receive.c', 'receive_aside.c', 'receive_edits.c', 'receive_equal.c', 'receive_finish.c', 'receive_first.c', 'receive_foreign.c',
  'receive_images.c', 'receive_memory.c', 'receive_position.c', 'receive_repair.c', 'receive_resync.c',
  'receive_snapshots.c', 'receive_sync.c', 'receive_write.c', 'receiver.c', 'repair_backup.c',
  dependencies: replication_deps)
