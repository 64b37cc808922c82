test('firewall', executable('test-firewall', 'test_firewall.c', dependencies: firewall_dep),
  suite: 'unit', protocol: 'tap', env: test_env)
test('firewall-nft', executable('test-firewall-nft', 'test_nft.c', dependencies: firewall_daemon_dep),
  suite: 'unit', protocol: 'tap', env: test_env)
