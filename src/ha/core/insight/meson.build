ha_core_layers += static_library('ha-core-insight',
  'admission.c', 'admission_statements.c', 'decision.c', 'domain_loss.c',
  'event_sentence.c', 'explain.c', 'explain_locks.c', 'explain_lrm.c', 'explain_state.c', 'failback.c', 'failover_time.c',
  'other_vms.c', 'outcome.c', 'statement.c', 'timeline.c', 'trial.c', 'waits.c', 'what_if.c', 'world_view.c',
  dependencies: ha_core_deps)
