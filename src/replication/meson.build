replication_dep = declare_dependency(link_with: [replication_layers, cluster], dependencies: replication_deps)
layered += { 'replication': [replication_core, block] + replication_layers }
