# Pure like a core, but built on several of them and on the parser of corosync.conf.
flows_deps = [sdn_core_dep, storage_core_dep, ha_core_dep, cluster_conf_dep]
flows = static_library('flows', 'required.c', dependencies: flows_deps)
flows_dep = declare_dependency(link_with: flows, dependencies: flows_deps)
pure += flows
