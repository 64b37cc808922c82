host_deps = [sys_dep, netdev_dep]
host_lib = static_library('host', 'grub.c', 'kernel.c', 'lost_ports.c', 'zfs_module.c', dependencies: host_deps)
host_dep = declare_dependency(link_with: host_lib, dependencies: host_deps)
