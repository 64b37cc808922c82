foreach name : ['log', 'revert']
  test('history-' + name, executable('test-history-' + name, 'test_' + name + '.c', kwargs: test_build, dependencies: history_dep),
    suite: 'unit', env: test_env, protocol: 'tap')
endforeach
