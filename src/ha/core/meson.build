ha_core = static_library('ha-core',
  'admission.c', 'affinity.c', 'again.c', 'commands.c', 'copies.c', 'crm.c', 'crm_memory.c', 'decision.c', 'disarm.c', 'disks.c', 'ends.c', 'env.c', 'event.c', 'event_sentence.c', 'explain.c', 'failback.c', 'failover_time.c', 'feasible.c', 'fence.c', 'fence_edit.c', 'fence_trust.c', 'flap.c', 'free_memory.c', 'group_choice.c', 'group_plan.c', 'groups.c', 'json_out.c', 'lease_loop.c', 'lrm.c', 'lrm_execute.c',
  'lrm_health.c', 'lrm_lease.c', 'lrm_leave.c', 'lrm_poweroff.c', 'lrm_restart.c', 'lrm_slow_starts.c', 'lrm_resume.c', 'matching.c', 'motion.c', 'node.c', 'obstacles.c', 'order.c', 'outcome.c', 'placement.c', 'planned_move.c', 'power.c', 'probe.c', 'probe_state.c', 'proof.c', 'readiness.c', 'rebalance.c', 'recovery.c', 'copy_choice.c', 'retime.c', 'resign.c', 'returned.c', 'round.c', 'rules.c',
  'rules_check.c', 'search.c', 'service.c', 'silent.c', 'snapshot.c', 'status.c', 'status_groups.c', 'suspended.c', 'suspension.c', 'timeline.c', 'timing.c', 'trial.c', 'uplink.c', 'usage.c', 'view.c', 'watchdog.c', 'watchdog_lateness.c', 'what_if.c',
  'explain_state.c', 'fence_address.c', 'frozen.c', 'waits.c',
  'commit_parts.c', 'json_rows.c', 'resource_limits.c', 'status_table.c',
  'escalation.c', 'explain_lrm.c', 'lrm_attempts.c', 'lrm_escalate.c', 'lrm_waits.c',
  'unkillable.c',
  'faulty_disks.c', 'round_facts.c', 'round_state.c', 'service_load.c', 'world_view.c',
  dependencies: [base_dep, operation_core_dep, cc.find_library('m')])
ha_core_dep = declare_dependency(link_with: ha_core, dependencies: [base_dep, operation_core_dep])
pure += ha_core
