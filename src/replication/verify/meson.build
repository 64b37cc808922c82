replication_layers += static_library('replication-verify',
  'receive_verify.c', 'verify.c', 'verify_pass.c', 'verify_schedule.c',
  dependencies: replication_deps)
