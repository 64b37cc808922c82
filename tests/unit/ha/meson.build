if is_variable('ha_dep')
test('ha-watchdog', executable('test-ha-watchdog', 'test_watchdog.c',
    kwargs: test_build, dependencies: [ha_dep, ha_watchdog_dep]), suite: 'unit', env: test_env, protocol: 'tap', timeout: 60)
test('ha-keeper', if_allowed,
    args: ['root', executable('test-ha-keeper', 'test_keeper.c', kwargs: test_build, dependencies: ha_dep)],
  suite: 'unit', env: test_env, protocol: 'tap', timeout: 60)
test('ha-decisions', executable('test-ha-decisions', 'test_decisions.c', kwargs: test_build, dependencies: ha_dep),
  suite: 'unit', env: test_env, protocol: 'tap', timeout: 120)
test('ha-planned-outage', executable('test-ha-planned-outage', 'test_planned_outage.c', kwargs: test_build, dependencies: ha_dep),
  suite: 'unit', env: test_env, protocol: 'tap', timeout: 60)
test('ha-world', if_allowed,
    args: ['root', executable('test-ha-world', 'test_world.c', kwargs: test_build, dependencies: ha_dep)],
  suite: 'unit', env: test_env, protocol: 'tap', timeout: 60)
test('ha-world-cache', executable('test-ha-world-cache', 'test_world_cache.c', kwargs: test_build, dependencies: ha_dep),
  suite: 'unit', env: test_env, protocol: 'tap', timeout: 60)
test('ha-disk-faults', executable('test-ha-disk-faults', 'test_disk_faults.c', kwargs: test_build, dependencies: ha_dep),
  suite: 'unit', env: test_env, protocol: 'tap', timeout: 60)
test('ha-protect-plan', executable('test-ha-protect-plan', 'test_protect_plan.c', 'core/cluster.c',
    kwargs: test_build, dependencies: ha_dep), suite: 'unit', env: test_env, protocol: 'tap', timeout: 60)
test('ha-planned-move', executable('test-ha-planned-move', 'core/test_planned_move.c', 'core/cluster.c',
    kwargs: test_build, dependencies: ha_core_dep), suite: 'unit', env: test_env, protocol: 'tap', timeout: 60)
test('ha-fence-run', executable('test-ha-fence-run', 'test_fence_run.c', kwargs: test_build, dependencies: ha_dep),
  suite: 'unit', env: test_env, protocol: 'tap', timeout: 120)
test('ha-storage-block', executable('test-ha-storage-block', 'test_storage_block.c', kwargs: test_build, dependencies: ha_dep),
  suite: 'unit', env: test_env, protocol: 'tap', timeout: 120)
test('ha-vm-block', executable('test-ha-vm-block', 'test_vm_block.c', kwargs: test_build, dependencies: ha_dep),
  suite: 'unit', env: test_env, protocol: 'tap', timeout: 120, is_parallel: false)
test('ha-local-end', if_allowed,
    args: ['cgroups', executable('test-ha-local-end', 'test_local_end.c', kwargs: test_build, dependencies: ha_dep)],
  suite: 'unit', env: test_env, protocol: 'tap', timeout: 60, is_parallel: false)
endif
