test('sdn-core', executable('test-sdn-core', 'test_core.c', kwargs: test_build, dependencies: sdn_core_dep),
  suite: 'unit', env: test_env, protocol: 'tap')
executable('frr-text', 'frr_text.c', kwargs: test_build, dependencies: sdn_core_dep)
