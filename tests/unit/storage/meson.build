foreach name : ['ability', 'block_name', 'btrfs_send_parser', 'chain', 'change_set', 'claim_file', 'disk_health', 'disk_layout', 'endpoints', 'file_name', 'health', 'iscsi_text', 'media', 'mount_command', 'owner', 'prune', 'secret', 'snapshot', 'storage_cfg', 'storage_key', 'type', 'volume_id', 'zfs_hole_search', 'zfs_send_parser', 'zfs_undo']
  test('storage-' + name, executable('test-storage-' + name, 'test_' + name + '.c', kwargs: test_build, dependencies: storage_core_dep),
    suite: 'unit', env: test_env, protocol: 'tap')
endforeach
foreach name : ['btrfs', 'deletion_gate', 'dir', 'identity', 'image', 'open', 'restic_servers', 'state', 'transfer', 'upload', 'volume', 'zero']
  test('storage-' + name, executable('test-storage-' + name, 'test_' + name + '.c', kwargs: test_build, dependencies: storage_dep),
    suite: 'unit', env: test_env, protocol: 'tap')
endforeach
foreach name : ['changes', 'fork']
  test('storage-' + name, executable('test-storage-' + name, 'test_' + name + '.c', kwargs: test_build, dependencies: storage_dep),
    suite: 'unit', env: test_env, protocol: 'tap', timeout: 180)
endforeach
if is_variable('socket_world')
  test('storage-lock', if_allowed,
    args: ['root', executable('test-storage-lock', 'test_lock.c', kwargs: test_build, dependencies: [storage_dep, cfs_host_dep], link_with: socket_world)],
    suite: 'unit', env: test_env, protocol: 'tap')
endif
test('storage-restic-format', executable('test-storage-restic-format', 'test_restic_format.c', kwargs: test_build, dependencies: restic_core_dep),
  suite: 'unit', env: test_env, protocol: 'tap')
