test('notify-core', executable('test-notify-core', 'test_core.c', kwargs: test_build, dependencies: notify_core_dep),
  suite: 'unit', env: test_env, protocol: 'tap')
test('notify-planned-work', executable('test-notify-planned-work', 'test_planned_work.c', kwargs: test_build, dependencies: notify_core_dep),
  suite: 'unit', env: test_env, protocol: 'tap')
test('notify-reach', executable('test-notify-reach', 'test_reach.c', kwargs: test_build, dependencies: notify_core_dep),
  suite: 'unit', env: test_env, protocol: 'tap')
