foreach name : ['addresses', 'files', 'host', 'plan']
  test('setup-' + name, executable('test-setup-' + name, 'test_' + name + '.c', kwargs: test_build, dependencies: setup_dep),
    suite: 'unit', protocol: 'tap')
endforeach
test('setup-apt', executable('test-setup-apt', 'test_apt.c', kwargs: test_build, dependencies: ops_dep), suite: 'unit', protocol: 'tap')
