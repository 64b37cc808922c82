# The lowest layer declares what all of them share.
ha_core_deps = [base_dep, monitor_core_dep, operation_core_dep, cc.find_library('m')]
ha_core_layers = []

ha_core_layers += static_library('ha-core-model',
  'commit_parts.c', 'copies.c', 'disks.c', 'domains.c', 'ends.c', 'env.c', 'event.c', 'fields.c', 'free_memory.c', 'json_out.c', 'json_rows.c', 'lrm_waits.c',
  'obstacles.c', 'order.c', 'probe.c', 'probe_state.c', 'readiness.c', 'resource.c', 'resource_limits.c', 'snapshot.c', 'status.c', 'status_groups.c',
  'status_table.c', 'timing.c',
  dependencies: ha_core_deps)
