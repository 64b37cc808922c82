test('witness-server',
  executable('test-witness-server', 'test_server.c', kwargs: test_build, dependencies: witness_dep),
  args: [built['quorate-witnessd']], suite: 'unit', env: test_env, protocol: 'tap', timeout: 120)
