firewall_core = static_library('firewall-core',
  'devices.c', 'nft.c', 'nft_commands.c', 'nft_hooks.c', 'nft_rules.c',
  'address.c',
  dependencies: base_dep)
firewall_core_dep = declare_dependency(link_with: firewall_core, dependencies: base_dep)
pure += firewall_core
