replication_layers += static_library('replication-replica',
  'claim.c', 'copy_list.c', 'copy_reports.c', 'damaged.c', 'damaged_aside.c',
  'diverged.c', 'diverged_keep.c',
  'diverged_restore.c', 'durability.c', 'foreign_locks.c', 'inspect.c',
  'labels.c', 'orphan.c', 'own_check.c', 'own_disks.c', 'own_start.c', 'points.c', 'removal_guard.c', 'stale.c', 'status.c', 'store.c',
  'twins.c', 'undo.c', 'undo_file.c',
  dependencies: replication_deps)
