foreach name : ['copy_list', 'diverged', 'durability', 'image_server', 'labels', 'live', 'mirror', 'receive_write', 'removal', 'store', 'stream', 'sync_nbd', 'sync_queue', 'undo']
  test('replication-' + name, executable('test-replication-' + name, 'test_' + name + '.c', dependencies: replication_dep),
    suite: 'unit', env: test_env, protocol: 'tap', timeout: 120)
endforeach
lone_cfsd = executable('lone-cfsd', 'lone_cfsd.c', dependencies: cfs_host_dep)
test('replication-receive', executable('test-replication-receive', 'test_receive.c', dependencies: replication_dep),
  depends: lone_cfsd, suite: 'unit', env: test_env, protocol: 'tap', timeout: 120)
