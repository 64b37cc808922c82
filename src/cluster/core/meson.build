cluster_core = static_library('cluster-core', 'clocks.c', 'inquiry.c', 'link_health.c', 'link_path.c',
  'ring_trouble.c', 'step_back.c',
  dependencies: base_dep)
cluster_core_dep = declare_dependency(link_with: cluster_core, dependencies: base_dep)
pure += cluster_core
