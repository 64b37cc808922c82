foreach name : ['log', 'meaning', 'revert', 'verdicts']
  test('history-' + name, executable('test-history-' + name, 'test_' + name + '.c', kwargs: test_build, dependencies: history_dep),
    suite: 'unit', env: test_env, protocol: 'tap')
endforeach
test('history-lookup', if_allowed,
  args: ['root', executable('test-history-lookup', 'test_lookup.c', kwargs: test_build, dependencies: [history_dep, cfs_host_dep], link_with: socket_world)],
  suite: 'unit', env: test_env, protocol: 'tap', timeout: sync_bound_s)
