cfsd_layers += static_library('cfs-daemon',
  'change_counter.c', 'daemon.c', 'fallback.c', 'key_keeper.c', 'last_good.c', 'ops.c', 'ops_lease.c', 'ops_witness.c', 'presence_keeper.c',
  'propagate.c', 'serve.c', 'update_json.c', 'version_keeper.c', 'watch.c',
  dependencies: cfsd_deps)
