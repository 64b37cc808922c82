cfsd_layers += static_library('cfs-daemon',
  'change_counter.c', 'cluster_log.c', 'daemon.c', 'disk_watch.c', 'fallback.c', 'guard.c', 'history.c', 'host.c',
  'host_corosync.c', 'host_effects.c', 'host_open.c', 'host_shown.c', 'host_witness.c', 'mount.c', 'mount_attr.c',
  'mount_change.c', 'mount_create.c', 'mount_file.c', 'mount_test.c', 'ops.c', 'ops_lease.c', 'ops_witness.c',
  'presence_keeper.c', 'propagate.c', 'relay.c', 'secret.c', 'serve.c', 'status.c', 'status_backlog.c', 'status_pack.c',
  'timekeeper.c', 'update_json.c', 'version_keeper.c', 'virtual.c', 'vitals.c', 'watch.c', 'writing.c',
  dependencies: cfsd_deps)
cfs_host_dep = declare_dependency(link_with: cfsd_layers, dependencies: cfsd_deps)
