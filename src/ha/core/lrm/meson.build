ha_core_layers += static_library('ha-core-lrm',
  'lease_loop.c', 'lrm.c', 'lrm_attempts.c', 'lrm_escalate.c', 'lrm_execute.c', 'lrm_health.c', 'lrm_invariants.c', 'lrm_lease.c', 'lrm_leave.c',
  'lrm_migrations.c', 'lrm_poweroff.c', 'lrm_restart.c', 'lrm_resume.c', 'lrm_slow_starts.c', 'suspended.c', 'suspension.c',
  dependencies: ha_core_deps)
