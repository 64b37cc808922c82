# Two libraries: the client, which tasks and the API link, and the daemon's frame.
netd_client = static_library('netd-client', 'client.c', dependencies: [cfs_dep])
netd_client_dep = declare_dependency(link_with: netd_client, dependencies: [cfs_dep])

netd_daemon = static_library('netd-daemon', 'daemon.c', dependencies: [cfs_server_dep])
netd_daemon_dep = declare_dependency(link_with: netd_daemon, dependencies: [cfs_server_dep, netd_client_dep])
