test('netdev-uplink', executable('test-netdev-uplink', 'test_uplink.c', kwargs: test_build, dependencies: netdev_dep),
  suite: 'unit', env: test_env, protocol: 'tap')
