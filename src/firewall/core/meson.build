firewall_core = static_library('firewall-core',
  'address.c', 'check.c', 'compile.c', 'compile_budget.c', 'compile_builtin.c', 'compile_chain.c', 'compile_flows.c', 'compile_guest.c', 'compile_host.c',
  'compile_rules.c', 'devices.c', 'edit.c', 'file.c', 'flow_verdict.c', 'foreign.c', 'inputs.c', 'macros.c', 'names.c', 'nft.c', 'nft_commands.c',
  'nft_hooks.c', 'nft_parts.c', 'nft_rules.c', 'options.c', 'references.c', 'resolve.c', 'rule.c', 'ruleset.c', 'scope.c', 'set.c',
  'simulate.c', 'size.c', 'verdict.c',
  dependencies: base_dep)
firewall_core_dep = declare_dependency(link_with: firewall_core, dependencies: base_dep)
pure += firewall_core
