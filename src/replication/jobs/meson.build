replication_layers += static_library('replication-jobs',
  'diverged_watch.c', 'job_status.c', 'schedule.c', 'shutdown.c',
  dependencies: replication_deps)
