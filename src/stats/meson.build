stats_deps = [base_dep, sys_dep, cfs_dep, cluster_heartbeat_dep, guest_dep, storage_dep]
stats = static_library('stats', 'archive.c', 'figures.c', 'recorder.c', 'rrd.c', 'sampler.c', 'timeline.c',
  dependencies: stats_deps + [ha_core_dep])
stats_dep = declare_dependency(link_with: stats, dependencies: stats_deps)
