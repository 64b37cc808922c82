ha_core_layers += static_library('ha-core-placement',
  'again.c', 'copy_choice.c', 'group_choice.c', 'group_plan.c', 'hook_risk.c', 'placement.c', 'planned_move.c', 'separation.c', 'uplink.c', 'view.c',
  dependencies: ha_core_deps)
