test('validate', executable('test-validate', 'test_validate.c', kwargs: test_build, dependencies: validate_dep),
  suite: 'unit', env: test_env, protocol: 'tap')
test('validate-origin', executable('test-validate-origin', 'test_origin.c', kwargs: test_build, dependencies: validate_dep),
  suite: 'unit', env: test_env, protocol: 'tap')
test('validate-inactive', executable('test-validate-inactive', 'test_inactive.c', kwargs: test_build, dependencies: validate_dep),
  suite: 'unit', env: test_env, protocol: 'tap')
