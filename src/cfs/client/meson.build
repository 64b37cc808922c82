cfs = static_library('cfs',
  'author.c', 'changes.c', 'client.c', 'client_calls.c', 'client_link.c', 'client_wait.c', 'cluster_version.c',
  'conditions.c', 'conversion.c', 'corosync_test.c', 'datacenter.c', 'datacenter_merge.c', 'join_record.c', 'queries.c', 'read_cache.c',
  'read_optional.c', 'snapshot.c', 'text.c', 'txn.c',
  dependencies: [sys_dep, rpc_dep])
cfs_dep = declare_dependency(link_with: cfs, dependencies: [sys_dep, rpc_dep, ha_core_dep, cluster_conf_dep])

# For a daemon that is a client of cfsd and serves a control socket of its own.
cfs_server_dep = declare_dependency(dependencies: [rpc_dep, cfs_dep])
