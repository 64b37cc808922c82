test('ops', executable('test-ops', 'test_ops.c', dependencies: ops_dep),
  args: [lone_cfsd], suite: 'unit', env: test_env, protocol: 'tap', timeout: 120)
