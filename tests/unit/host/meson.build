foreach name : ['kernel', 'lost_ports']
  test('host-' + name.replace('_', '-'), executable('test-host-' + name, 'test_' + name + '.c', kwargs: test_build, dependencies: host_dep),
    suite: 'unit', env: test_env, protocol: 'tap', timeout: 120)
endforeach
