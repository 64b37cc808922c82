ha_core_layers += static_library('ha-core-fencing',
  'fence.c', 'fence_address.c', 'fence_edit.c', 'fence_trust.c', 'proof.c', 'retime.c', 'unkillable.c', 'watchdog.c', 'watchdog_lateness.c',
  dependencies: ha_core_deps)
