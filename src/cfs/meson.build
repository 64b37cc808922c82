# All of quorate-cfsd.
cfs_host_dep = declare_dependency(link_with: cfsd_layers, dependencies: cfsd_deps)
# Without the core: it is one state machine, whose files all call each other.
layered += { 'cfs': [rpc, cfs] + cfsd_layers }
