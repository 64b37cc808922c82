foreach name : ['alone', 'config', 'invariants', 'lease', 'records', 'sender', 'tree', 'updates', 'version', 'wake', 'wire']
  test('cfs-core-' + name,
    executable('test-cfs-core-' + name, 'test_' + name + '.c', 'bench.c',
      kwargs: test_build, dependencies: cfs_core_dep),
    suite: 'unit', env: test_env, protocol: 'tap', timeout: 120)
endforeach
# Several replicas, in the simulator's network.
test('cfs-core-vote', executable('test-cfs-core-vote', 'test_vote.c', kwargs: test_build, dependencies: sim_dep), suite: 'unit', env: test_env, protocol: 'tap', timeout: 120)
test('cfs-core-diff', executable('test-cfs-core-diff', 'test_diff.c', kwargs: test_build, dependencies: sim_dep), suite: 'unit', env: test_env, protocol: 'tap', timeout: 120)
test('cfs-core-cluster-version', executable('test-cfs-core-cluster-version', 'test_cluster_version.c', kwargs: test_build, dependencies: sim_dep), suite: 'unit', env: test_env, protocol: 'tap', timeout: 120)
