guest_layers += static_library('guest-disk',
  'block_graph.c', 'clone.c', 'cloudinit_update.c', 'copy.c', 'copy_job.c', 'disk_change.c', 'graph_cleanup.c', 'pending_check.c', 'pivot.c',
  'plug.c', 'precopy.c', 'restore_copy.c', 'restore_graph.c', 'snapshot.c', 'tracking.c',
  dependencies: guest_deps)
