netdev_deps = [sys_dep, network_core_dep, sdn_core_dep, dependency('libmnl')]
netdev = static_library('netdev', 'interfaces_file.c', 'link.c', 'mark_filter.c', 'name.c', 'neighbors.c', 'netlink.c', 'tap.c', 'tc.c', 'uplink.c',
  'snapshot.c',
  dependencies: netdev_deps)
netdev_dep = declare_dependency(link_with: netdev, dependencies: netdev_deps)
