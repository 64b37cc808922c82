# Two libraries: the client, which tasks and the API link, and the daemon's frame.
netd_client_deps = [cfs_dep, firewall_core_dep, firewall_dep,
  dependency('libmnl'), dependency('libnetfilter_conntrack')]
netd_client = static_library('netd-client', 'client.c', 'conntrack.c', 'firewall_client.c', 'firewall_revert.c',
  dependencies: netd_client_deps)
netd_client_dep = declare_dependency(link_with: netd_client, dependencies: netd_client_deps)

netd_daemon = static_library('netd-daemon', 'daemon.c', 'inventory.c', 'network_guard.c', 'uplinks.c', dependencies: [cfs_server_dep, netdev_dep])
netd_daemon_dep = declare_dependency(link_with: netd_daemon, dependencies: [cfs_server_dep, netd_client_dep])
