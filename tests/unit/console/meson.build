foreach name : ['picture', 'terminal']
  test('console-' + name, executable('test-console-' + name, 'test_' + name + '.c', kwargs: test_build, dependencies: console_dep),
    suite: 'unit', env: test_env, protocol: 'tap')
endforeach
