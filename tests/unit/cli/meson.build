test('cli-cli', executable('test-cli', 'test_cli.c', kwargs: test_build, dependencies: cli_dep), suite: 'unit',
  env: test_env, protocol: 'tap')
test('cli-hint', executable('test-cli-hint', 'test_hint.c', kwargs: test_build, dependencies: cli_dep), suite: 'unit',
  env: test_env, protocol: 'tap')
