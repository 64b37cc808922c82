test('network', executable('test-network', 'test_interfaces.c', kwargs: test_build, dependencies: network_core_dep),
  suite: 'unit', protocol: 'tap')
