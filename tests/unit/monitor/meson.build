test('monitor-upgrade-checks', executable('test-monitor-upgrade-checks', 'test_upgrade_checks.c', kwargs: test_build, dependencies: monitor_dep),
  suite: 'unit', env: test_env, protocol: 'tap')
