cluster_tests = { 'join_token': cluster_dep, 'join_client': cluster_dep, 'quorum_status': cluster_dep, 'partial_partition': cluster_corosync_dep, 'link_flaps': cluster_heartbeat_dep, 'corosync_conf': cluster_conf_dep, 'pki': cluster_pki_dep }
foreach name, dep : cluster_tests
  test('cluster-' + name, executable('test-cluster-' + name, 'test_' + name + '.c', dependencies: dep),
    suite: 'unit', env: test_env, protocol: 'tap')
endforeach
