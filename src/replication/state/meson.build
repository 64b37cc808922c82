replication_layers += static_library('replication-state',
  'call.c', 'files.c', 'flush_lock.c', 'job_source.c', 'left_note.c', 'report.c', 'sync_record.c', 'verify_record.c',
  'volumes.c',
  dependencies: replication_deps)
