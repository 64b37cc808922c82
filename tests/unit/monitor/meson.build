test('monitor-upgrade-checks', executable('test-monitor-upgrade-checks', 'test_upgrade_checks.c', kwargs: test_build, dependencies: monitor_dep),
  suite: 'unit', env: test_env, protocol: 'tap')
test('monitor-verdict', executable('test-monitor-verdict', 'test_verdict.c', kwargs: test_build, dependencies: monitor_core_dep),
  suite: 'unit', env: test_env, protocol: 'tap')
test('monitor-catalogue', executable('test-monitor-catalogue', 'test_catalogue.c', kwargs: test_build, dependencies: monitor_core_dep),
  args: files('../../golden/findings.txt'), suite: 'unit', env: test_env, protocol: 'tap')
test('monitor-evidence', executable('test-monitor-evidence', 'test_evidence.c', kwargs: test_build, dependencies: monitor_core_dep),
  suite: 'unit', env: test_env, protocol: 'tap')
