test('firewall', executable('test-firewall', 'test_firewall.c', kwargs: test_build, dependencies: firewall_dep),
  suite: 'unit', protocol: 'tap', env: test_env)
test('firewall-nft', executable('test-firewall-nft', 'test_nft.c', kwargs: test_build, dependencies: firewall_daemon_dep),
  suite: 'unit', protocol: 'tap', env: test_env)
test('firewall-flows-unit', executable('test-firewall-flows', 'test_flows.c', kwargs: test_build, dependencies: firewall_dep),
  suite: 'unit', protocol: 'tap', env: test_env)
