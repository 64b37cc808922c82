foreach name : ['begin', 'calendar', 'invariants', 'job', 'job_health', 'mode', 'newest', 'replica', 'sync', 'sync_turns', 'validity', 'verification']
  test('replication-' + name,
    executable('test-replication-' + name, 'test_' + name + '.c', dependencies: replication_core_dep),
    suite: 'unit', env: test_env, protocol: 'tap')
endforeach
