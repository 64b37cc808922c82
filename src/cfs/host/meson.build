cfsd_layers += static_library('cfs-host',
  'cluster_log.c', 'disk_watch.c', 'guard.c', 'history.c', 'host.c', 'host_corosync.c', 'host_effects.c', 'host_open.c',
  'host_shown.c', 'host_witness.c', 'relay.c', 'secret.c', 'status.c', 'status_backlog.c', 'status_pack.c',
  'timekeeper.c', 'virtual.c', 'vitals.c',
  dependencies: cfsd_deps)
