foreach name : ['history', 'watchdog']
  test('lab-' + name, executable('test-lab-' + name, 'test_' + name + '.c', kwargs: test_build, dependencies: lab_dep),
    suite: 'unit', env: test_env, protocol: 'tap')
endforeach
