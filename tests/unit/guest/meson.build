foreach name : ['balloon', 'block_address', 'cloudinit', 'compat', 'config', 'confine', 'cpu_features', 'line_faults', 'machine', 'mapping', 'migration', 'monitor_command', 'pending', 'plug', 'references', 'rehearsal', 'round_trip', 'schema', 'snapshot', 'tags']
  test('guest-' + name, executable('test-guest-' + name, 'test_' + name + '.c', kwargs: test_build, dependencies: [guest_core_dep, storage_core_dep]),
    suite: 'unit', env: test_env, protocol: 'tap', timeout: 300)
endforeach
foreach name : ['disks', 'faults', 'live_restore', 'migrate_check', 'operation', 'pci', 'port_check', 'tracking']
  test('guest-' + name, executable('test-guest-' + name, 'test_' + name + '.c', kwargs: test_build, dependencies: guest_dep),
    suite: 'unit', env: test_env, protocol: 'tap')
endforeach
foreach name : ['gate', 'qemu'] # real cgroups, a real QEMU
  test('guest-' + name, executable('test-guest-' + name, 'test_' + name + '.c', kwargs: test_build, dependencies: guest_dep),
    suite: 'unit', env: test_env, protocol: 'tap', is_parallel: false, timeout: 120)
endforeach
if is_variable('socket_world')
  test('guest-volume_claims', if_allowed,
    args: ['root', executable('test-guest-volume_claims', 'test_volume_claims.c', kwargs: test_build, dependencies: [guest_dep, cfs_host_dep], link_with: socket_world)],
    suite: 'unit', env: test_env, protocol: 'tap')
endif
