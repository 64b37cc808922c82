# All of quorate-cfsd.
cfs_host_dep = declare_dependency(link_with: cfsd_layers, dependencies: cfsd_deps)
