ha_core_layers += static_library('ha-core-rules',
  'affinity.c', 'feasible.c', 'matching.c', 'motion.c', 'rules.c', 'rules_check.c', 'search.c',
  dependencies: ha_core_deps)
