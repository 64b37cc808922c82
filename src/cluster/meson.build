# What needs Corosync's libraries is a library of its own: a client of corosync.conf as a value
# should not have to load them.
cluster_conf = static_library('cluster-conf',
  'corosync_conf.c', 'corosync_conf_check.c', 'corosync_conf_edit.c', 'corosync_conf_round_trip.c',
  'corosync_text.c',
  dependencies: [base_dep])
pure += cluster_conf
cluster_conf_dep = declare_dependency(link_with: cluster_conf, dependencies: [base_dep])

# The host's files of its membership: cfsd and the commands.
cluster_file = static_library('cluster-file', 'corosync_file.c', 'corosync_key.c', 'host_id.c', 'join_state.c',
  dependencies: [sys_dep, cluster_conf_dep])
cluster_file_dep = declare_dependency(link_with: cluster_file, dependencies: [sys_dep, cluster_conf_dep])

# Keys and certificates: only who makes or checks them should load GnuTLS.
cluster_pki_deps = [sys_dep, dependency('gnutls')]
cluster_pki = static_library('cluster-pki', 'pinned_tls.c', 'pki.c', 'pki_constraints.c', 'pki_info.c', 'pki_verify.c',
  'peer_listener.c', 'peer_stream.c', 'seal.c', 'tunnel_bypass.c', dependencies: cluster_pki_deps)
cluster_pki_dep = declare_dependency(link_with: cluster_pki, dependencies: cluster_pki_deps)

# Connecting to Corosync, and what its statistics say of links.
cluster_heartbeat_deps = [base_dep, dependency('libcmap'), dependency('libcorosync_common')]
cluster_heartbeat = static_library('cluster-heartbeat', 'connect.c', 'heartbeat.c', 'link_flaps.c', 'link_mode.c',
  'link_report.c', 'maps.c', dependencies: cluster_heartbeat_deps)
cluster_heartbeat_dep = declare_dependency(link_with: cluster_heartbeat, dependencies: cluster_heartbeat_deps)

# Corosync's own libraries: cfsd.
cluster_corosync_deps = [sys_dep, cluster_file_dep, cluster_core_dep, cluster_heartbeat_dep, dependency('libcpg'), dependency('libvotequorum'),
  dependency('libcmap'), dependency('libcfg'), dependency('libcorosync_common')]
cluster_corosync = static_library('cluster-corosync',
  'cpg.c', 'knet_mtu.c', 'link_guard.c', 'partial_partition.c', 'ping.c', 'sight.c', 'spin_guard.c',
  'stop_notice.c', 'votequorum.c',
  dependencies: cluster_corosync_deps)
cluster_corosync_dep = declare_dependency(link_with: cluster_corosync,
  dependencies: cluster_corosync_deps)

# Commands and the API look at Corosync with everything above.
cluster_deps = [sys_dep, cluster_file_dep, cluster_conf_dep, cluster_pki_dep, cluster_heartbeat_dep, dependency('libvotequorum'),
  dependency('libquorum'), dependency('libcmap'), dependency('libcfg'),
  dependency('libcorosync_common')]
cluster = static_library('cluster',
  'host_address.c', 'join_client.c', 'join_token.c', 'probe.c', 'quorum_status.c', 'quorum_text.c',
  dependencies: cluster_deps)
cluster_dep = declare_dependency(link_with: cluster, dependencies: cluster_deps)
