cluster_tests = {
  'clocks': cluster_core_dep,
  'connect': cluster_corosync_dep,
  'corosync_conf': cluster_conf_dep,
  'join_client': cluster_dep,
  'join_state': cluster_dep,
  'join_token': cluster_dep,
  'link_flaps': cluster_heartbeat_dep,
  'link_health': cluster_core_dep,
  'link_report': cluster_heartbeat_dep,
  'partial_partition': cluster_core_dep,
  'peer_stream': cluster_pki_dep,
  'ping': cluster_corosync_dep,
  'pki': cluster_pki_dep,
  'pki_verify': cluster_pki_dep,
  'quorum_status': cluster_dep,
  'ring_trouble': cluster_core_dep,
  'seal': cluster_pki_dep,
  'spin_guard': cluster_corosync_dep,
}
foreach name, dep : cluster_tests
  test('cluster-' + name, executable('test-cluster-' + name, 'test_' + name + '.c', kwargs: test_build, dependencies: dep),
    suite: 'unit', env: test_env, protocol: 'tap')
endforeach
