firewall_deps = [firewall_core_dep, flows_dep, sdn_core_dep, guest_core_dep, cluster_conf_dep, witness_dep, cfs_dep, netdev_dep]
firewall = static_library('firewall', 'budget.c', 'facts.c', 'foreign_rules.c', 'load.c', 'load_flows.c', 'load_sdn.c', 'nodes.c',
  'reach.c', 'retire_set.c', 'store.c', dependencies: firewall_deps)
firewall_dep = declare_dependency(link_with: firewall, dependencies: firewall_deps)
