network_core = static_library('network-core', 'interfaces.c', 'interfaces_parse.c', 'bridge.c', 'change.c', 'state.c',
  dependencies: base_dep)
network_core_dep = declare_dependency(link_with: network_core, dependencies: base_dep)
pure += network_core
