test('cli-cli', executable('test-cli', 'test_cli.c', kwargs: test_build, dependencies: cli_dep), suite: 'unit',
  env: test_env, protocol: 'tap')
test('cli-hint', executable('test-cli-hint', 'test_hint.c', kwargs: test_build, dependencies: cli_dep), suite: 'unit',
  env: test_env, protocol: 'tap')
test('cli-node-lines', executable('test-cli-node-lines', 'test_node_lines.c', kwargs: test_build, dependencies: cli_dep),
  suite: 'unit', env: test_env, protocol: 'tap')
