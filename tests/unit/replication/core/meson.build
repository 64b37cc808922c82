foreach name : ['calendar', 'job', 'replica', 'validity']
  test('replication-' + name,
    executable('test-replication-' + name, 'test_' + name + '.c', dependencies: replication_core_dep),
    suite: 'unit', env: test_env, protocol: 'tap')
endforeach
