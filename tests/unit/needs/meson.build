test('needs', executable('test-needs', 'test_needs.c', kwargs: test_build, dependencies: needs_dep),
  suite: 'unit', env: test_env, protocol: 'tap')
test('needs-cpu', executable('test-needs-cpu', 'test_cpu_baseline.c', kwargs: test_build, dependencies: needs_dep),
  suite: 'unit', env: test_env, protocol: 'tap')
