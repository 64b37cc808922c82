foreach name : ['affinity', 'event', 'event_sentence', 'fence', 'fence_edit', 'motion', 'placement', 'probe', 'probe_state', 'proof', 'resource', 'snapshot', 'status', 'suspension', 'timeline', 'timing', 'usage', 'watchdog']
  test('ha-core-' + name, executable('test-ha-core-' + name, 'test_' + name + '.c', kwargs: test_build, dependencies: ha_core_dep),
    suite: 'unit', env: test_env, protocol: 'tap')
endforeach
foreach name : ['commit_size',
               'admission', 'combined', 'decision', 'disarm', 'disks', 'domains', 'escalation', 'explain', 'flap', 'invariants', 'lrm_attempts', 'frozen', 'lrm_health', 'lrm_lease', 'order', 'readiness', 'resign', 'round', 'service', 'silent', 'what_if']
  test('ha-core-' + name, executable('test-ha-core-' + name, 'test_' + name + '.c', 'cluster.c', kwargs: test_build, dependencies: ha_core_dep),
    suite: 'unit', env: test_env, protocol: 'tap', timeout: name == 'combined' ? 300 : 60)
endforeach
