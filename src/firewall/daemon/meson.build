# Only quorate-netd links this, so no other program loads libnftables.
firewall_daemon_deps = [firewall_dep, guest_dep, netd_daemon_dep,
  dependency('libnftables'), dependency('libnftnl'), dependency('libnetfilter_log')]
firewall_daemon = static_library('firewall-daemon',
  'adopt.c', 'enforcer.c', 'file_watch.c', 'good.c', 'host.c', 'kernel.c', 'links.c', 'lockout.c', 'log.c', 'module.c',
  'saved_files.c', 'status.c', 'transaction.c',
  dependencies: firewall_daemon_deps)
firewall_daemon_dep = declare_dependency(link_with: firewall_daemon, dependencies: firewall_daemon_deps)
