test('runner-schedule',
  executable('test-runner-schedule', 'test_job_schedule.c', kwargs: test_build, dependencies: runner_core_dep),
  suite: 'unit', env: test_env, protocol: 'tap')
if is_variable('cfs_host_dep')
  test('runner', if_allowed,
    args: ['root', executable('test-runner', 'test_runner.c', kwargs: test_build, dependencies: [cfs_host_dep, runner_dep], link_with: socket_world)],
    suite: 'unit', env: test_env, protocol: 'tap', timeout: 300)
endif
