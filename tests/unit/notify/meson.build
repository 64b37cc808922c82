test('notify-core', executable('test-notify-core', 'test_core.c', kwargs: test_build, dependencies: notify_core_dep),
  suite: 'unit', env: test_env, protocol: 'tap')
