test('needs', executable('test-needs', 'test_needs.c', dependencies: needs_dep),
  suite: 'unit', env: test_env, protocol: 'tap')
test('needs-cpu', executable('test-needs-cpu', 'test_cpu_baseline.c', dependencies: needs_dep),
  suite: 'unit', env: test_env, protocol: 'tap')
