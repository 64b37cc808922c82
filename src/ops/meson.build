ops_deps = [network_core_dep, cluster_dep, witness_dep, ha_dep, replication_dep, guest_dep, storage_dep, access_dep, task_dep,
  cfs_dep, sys_dep, cc.find_library('crypt')]
ops = static_library('ops',
  'bandwidth.c', 'ops.c', 'stream_network.c',
  'cluster/tree.c',
  'ha/files.c', 'ha/request.c',
  'vm/config.c', 'vm/create.c', 'vm/destroy.c', 'vm/migrate.c', 'vm/obstacles.c', 'vm/pool.c',
  dependencies: ops_deps)
ops_dep = declare_dependency(link_with: ops, dependencies: ops_deps)
