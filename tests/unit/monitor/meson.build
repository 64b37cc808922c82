test('monitor-upgrade-checks', executable('test-monitor-upgrade-checks', 'test_upgrade_checks.c', dependencies: monitor_dep),
  suite: 'unit', env: test_env, protocol: 'tap')
