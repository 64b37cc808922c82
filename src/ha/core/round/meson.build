ha_core_layers += static_library('ha-core-round',
  'flap.c', 'groups.c', 'returned.c', 'round_facts.c', 'round_state.c', 'service_load.c', 'silent.c', 'usage.c',
  dependencies: ha_core_deps)
