if is_variable('cfs_host_dep')
  sync_bound_s = 300 # thousands of commits, each of which waits for the disk
  foreach name : ['cluster_log', 'datacenter', 'export', 'frame', 'host', 'status', 'store', 'writing']
    test('cfs-' + name,
      executable('test-cfs-' + name, 'test_' + name + '.c', kwargs: test_build, dependencies: cfs_host_dep),
      suite: 'unit', env: test_env, protocol: 'tap', timeout: sync_bound_s)
  endforeach
  test('cfs-mount', if_allowed,
    args: ['namespaces', executable('test-cfs-mount', 'test_mount.c', kwargs: test_build, dependencies: cfs_host_dep)],
    suite: 'unit', env: test_env, protocol: 'tap', timeout: sync_bound_s)
  socket_world = static_library('socket-world', 'socket_world.c', dependencies: cfs_host_dep)
  foreach name : ['daemon', 'peers', 'read_cache', 'socket', 'watch']
    test('cfs-' + name, if_allowed,
      args: ['root', executable('test-cfs-' + name, 'test_' + name + '.c', kwargs: test_build, dependencies: cfs_host_dep, link_with: socket_world)],
      suite: 'unit', env: test_env, protocol: 'tap', timeout: sync_bound_s)
  endforeach
endif
