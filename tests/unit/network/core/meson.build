test('network', executable('test-network', 'test_interfaces.c', kwargs: test_build, dependencies: network_core_dep),
  suite: 'unit', protocol: 'tap')
test('network-change', executable('test-network-change', 'test_change.c', kwargs: test_build, dependencies: network_core_dep),
  suite: 'unit', protocol: 'tap')
test('network-bridge', executable('test-network-bridge', 'test_bridge.c', kwargs: test_build, dependencies: network_core_dep),
  suite: 'unit', protocol: 'tap')
