test('witness-server',
  executable('test-witness-server', 'test_server.c', dependencies: witness_dep,
    c_args: '-DWITNESS_IS_STATIC=' + witness_is_static.to_string()),
  args: [built['quorate-witnessd']], suite: 'unit', env: test_env, protocol: 'tap', timeout: 120)
