firewall_core = static_library('firewall-core',
  'address.c',
  dependencies: base_dep)
firewall_core_dep = declare_dependency(link_with: firewall_core, dependencies: base_dep)
pure += firewall_core
