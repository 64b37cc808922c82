# Two libraries: cfs, the client that everybody above links, and cfs-host, what quorate-cfsd is made
# of, so that only that program loads FUSE and SQLite.
cfs = static_library('cfs',
  'author.c', 'cluster_version.c', 'corosync_test.c',
  'changes.c', 'client.c', 'client_calls.c', 'client_link.c', 'client_wait.c', 'conditions.c', 'datacenter.c', 'datacenter_merge.c', 'join_record.c', 'queries.c', 'read_cache.c', 'read_optional.c', 'snapshot.c', 'txn.c',
  dependencies: [sys_dep, rpc_dep])
cfs_dep = declare_dependency(link_with: cfs, dependencies: [sys_dep, rpc_dep, ha_core_dep, cluster_conf_dep])

# For a daemon that is a client of cfsd and serves a control socket of its own.
cfs_server_dep = declare_dependency(dependencies: [rpc_dep, cfs_dep])

if is_variable('cfs_core_dep')
  cfs_host_deps = [sys_dep, cfs_dep, witness_dep, cfs_server_dep, cfs_core_dep, cluster_conf_dep, cluster_corosync_dep, ha_core_dep,
    history_store_dep, dependency('sqlite3'), dependency('fuse3')]
  cfs_host = static_library('cfs-host',
    'change_counter.c', 'cluster_log.c', 'daemon.c', 'disk_watch.c', 'export.c', 'guard.c', 'host.c', 'host_corosync.c', 'host_effects.c', 'host_open.c', 'host_shown.c', 'host_witness.c',
    'mount.c', 'mount_attr.c', 'mount_change.c', 'mount_create.c', 'mount_file.c', 'ops.c', 'ops_lease.c', 'ops_witness.c', 'propagate.c',
    'presence_keeper.c', 'relay.c', 'secret.c', 'serve.c', 'status.c', 'status_backlog.c', 'status_pack.c', 'store.c', 'store_chunks.c', 'store_file.c', 'store_reserve.c', 'store_vfs.c', 'timekeeper.c', 'update_json.c', 'virtual.c', 'vitals.c', 'watch.c',
    'fallback.c', 'history.c', 'mount_test.c', 'version_keeper.c', 'writing.c',
    dependencies: cfs_host_deps)
  cfs_host_dep = declare_dependency(link_with: cfs_host, dependencies: cfs_host_deps)
endif
