test('netdev-uplink', executable('test-netdev-uplink', 'test_uplink.c', dependencies: netdev_dep),
  suite: 'unit', env: test_env, protocol: 'tap')
