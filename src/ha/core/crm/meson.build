ha_core_layers += static_library('ha-core-crm',
  'commands.c', 'crm.c', 'crm_invariants.c', 'crm_memory.c', 'disarm.c', 'escalation.c', 'faulty_disks.c', 'frozen.c', 'node.c', 'pending_command.c',
  'power.c', 'rebalance.c', 'recovery.c', 'resign.c', 'round.c', 'service.c',
  dependencies: ha_core_deps)
