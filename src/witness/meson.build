# The client, for cfsd and commands.
witness_deps = [sys_dep, cluster_pki_dep]
witness = static_library('witness', 'client.c', 'conf.c', dependencies: witness_deps)
witness_dep = declare_dependency(link_with: witness, dependencies: witness_deps)

# The server.
witness_server = static_library('witness-server', 'desk.c', 'main.c', 'server.c', 'store.c', 'tls.c',
  dependencies: [witness_dep, witness_core_dep, cluster_dep])
witness_server_dep = declare_dependency(link_with: witness_server, dependencies: [witness_dep, witness_core_dep, cluster_dep])
