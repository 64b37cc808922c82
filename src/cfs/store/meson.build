# The lowest layer of quorate-cfsd declares what all of them share. No other program loads FUSE or SQLite.
cfsd_deps = [sys_dep, rpc_dep, cfs_dep, witness_dep, cfs_core_dep, cluster_conf_dep, cluster_corosync_dep, ha_core_dep,
  history_store_dep, rotation_core_dep, dependency('sqlite3'), dependency('fuse3')]
cfsd_layers = []

cfsd_layers += static_library('cfs-store',
  'export.c', 'store.c', 'store_chunks.c', 'store_file.c', 'store_reserve.c', 'store_vfs.c',
  dependencies: cfsd_deps)
