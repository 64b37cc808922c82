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
