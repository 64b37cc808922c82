test('firewall', executable('test-firewall', 'test_firewall.c', dependencies: firewall_dep),
  suite: 'unit', protocol: 'tap', env: test_env)
