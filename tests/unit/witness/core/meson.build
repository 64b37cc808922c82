test('witness-core-register',
  executable('test-witness-core-register', 'test_register.c', kwargs: test_build, dependencies: witness_core_dep),
  suite: 'unit', env: test_env, protocol: 'tap')
