rpc = static_library('rpc', 'frame.c', 'server.c', dependencies: sys_dep)
rpc_dep = declare_dependency(link_with: rpc, dependencies: sys_dep)
