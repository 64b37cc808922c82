sdn_deps = [sdn_core_dep, sys_dep, cfs_dep, netd_client_dep, dependency('libmnl')]
sdn = static_library('sdn',
  'agent.c', 'dnsmasq.c', 'forwarding.c', 'frr.c', 'kernel_read.c', 'kernel_write.c', 'lookup.c', 'nat.c', 'node.c',
  'probe.c', 'store.c',
  dependencies: sdn_deps)
sdn_dep = declare_dependency(link_with: sdn, dependencies: sdn_deps)

# Only quorate-netd links the daemon's frame.
sdn_module = static_library('sdn-module', 'module.c', dependencies: [sdn_dep, netd_daemon_dep])
sdn_module_dep = declare_dependency(link_with: sdn_module, dependencies: [sdn_dep, netd_daemon_dep])
