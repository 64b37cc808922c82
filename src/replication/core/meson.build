replication_core = static_library('replication-core',
  'begin.c', 'calendar.c', 'invariants.c', 'job.c', 'job_health.c', 'mode.c', 'newest.c', 'plan.c', 'replica.c', 'sync.c', 'sync_turns.c', 'validity.c', 'verification.c',
  dependencies: base_dep)
replication_core_dep = declare_dependency(link_with: replication_core, dependencies: base_dep)
pure += replication_core
