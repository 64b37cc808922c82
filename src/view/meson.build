view_deps = [base_dep, sys_dep, cluster_heartbeat_dep, cfs_dep, access_core_dep, storage_core_dep, guest_core_dep, sdn_core_dep, ha_dep, task_dep]
view = static_library('view', 'feed.c', 'figures.c', 'look.c', 'refresh.c', 'rows.c', 'samples.c', 'silence.c', 'tails.c', 'view.c', 'zones.c', dependencies: view_deps)
view_dep = declare_dependency(link_with: view, dependencies: view_deps)
